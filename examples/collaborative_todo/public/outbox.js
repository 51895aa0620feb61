/** Sends requests in order, and retries while the node is unreachable or overloaded. */
export class Outbox {
  #unsent = 0;
  #queue = Promise.resolve();
  #report;

  /** @param {(unsent: number, error?: string) => void} report Called when a request is queued or finished. */
  constructor(report) {
    this.#report = report;
    addEventListener('beforeunload', (event) => {
      if (this.#unsent) event.preventDefault();
    });
  }

  /** @param {string} method @param {string} url @param {object} [body] */
  send(method, url, body) {
    this.#report(++this.#unsent, '');
    this.#queue = this.#queue.then(async () => {
      const error = await deliver(url, { method, body: JSON.stringify(body) });
      this.#report(--this.#unsent, error);
    });
  }
}

/**
 * Returns the error message if the node rejects the request.
 * @param {string} url @param {RequestInit} options
 */
async function deliver(url, options) {
  for (;;) {
    const response = await fetch(url, options).catch(() => null);
    if (response?.ok) return undefined;
    if (response && ![429, 502, 503, 504].includes(response.status)) return response.text().catch(String);
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}
