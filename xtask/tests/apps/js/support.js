import { env } from '@numax/sdk';

export const up = (path) => `${env.UPSTREAM}${path}`;
export const bytes = (text) => new TextEncoder().encode(text);
export const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));
export const post = (body, init) => ({ method: 'POST', body, duplex: 'half', ...init });

/** The result of each function, or the name of its error. */
export async function outcomes(...functions) {
  const results = [];
  for (const f of functions) results.push(await (async () => f())().catch((error) => error?.name ?? `threw ${error}`));
  return results;
}

export const streamOf = (...chunks) =>
  new ReadableStream({ pull: (controller) => (chunks.length > 0 ? controller.enqueue(chunks.shift()) : controller.close()) });

export async function collect(stream) {
  const chunks = [];
  for await (const chunk of stream) chunks.push(chunk);
  return chunks;
}

export function formOf(entries) {
  const form = new FormData();
  for (const [name, value] of Object.entries(entries)) form.append(name, value);
  return form;
}
