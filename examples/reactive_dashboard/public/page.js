// Renders the counters and orders that the feed sends as server-sent events.

const WEBHOOK_LABELS = { placed: 'Queued', sending: 'Sending…', delivered: 'Delivered', counted: 'Not set' };

/** @type {Map<string, { id: string, product: string, origin: string, worker: string, state: keyof WEBHOOK_LABELS }>} */
const orders = new Map();
/** @type {Map<string, number>} */
const counters = new Map();
const buttons = [...document.querySelectorAll('button')];

/** @param {string} selector */
const $ = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));
/** @param {string} name */
const count = (name) => counters.get(`dashboard:${name}`) ?? 0;

function connect() {
  const feed = new EventSource('feed');
  feed.onmessage = ({ data }) => {
    const event = JSON.parse(data);
    if (event.begin) {
      orders.clear();
      counters.clear();
    }
    for (const { family, key, field, value } of event.rows ?? []) {
      if (family === 'counters') counters.set(key, value);
      else if (value === null) orders.delete(field);
      else orders.set(field, JSON.parse(value));
    }
    render();
  };
  feed.onopen = async () => {
    const status = await fetch('status').then((response) => response.json()).catch(() => null);
    if (feed.readyState !== EventSource.OPEN) return;
    $('#status').textContent = status ? `Node ${status.node.slice(0, 6)} · live` : 'Live';
    $('#status').className = 'good';
  };
  feed.onerror = () => {
    $('#status').textContent = 'Offline';
    $('#status').className = '';
    // An EventSource reconnects by itself, except after an error response.
    if (feed.readyState === EventSource.CLOSED) setTimeout(connect, 1000);
  };
}

function render() {
  const sold = buttons.map((button) => count(`sold:${button.value}`));
  $('#sold').textContent = String(sold.reduce((sum, each) => sum + each));
  $('#revenue').textContent = `$${count('revenue')}`;
  $('#webhooks').textContent = String(count('webhooks'));
  buttons.forEach(({ value: product }, index) => {
    $(`#${product} b`).textContent = String(sold[index]);
    $(`#${product} .bar`).style.width = `${(100 * sold[index]) / Math.max(1, ...sold)}%`;
  });
  const latest = [...orders.values()].sort((a, b) => (a.id < b.id ? 1 : -1)).slice(0, 5);
  $('tbody').replaceChildren(...latest.map(({ product, origin, worker, state }) => {
    const row = document.createElement('tr');
    row.className = state;
    for (const text of [product, origin.slice(0, 6), worker.slice(0, 6), WEBHOOK_LABELS[state]]) row.insertCell().textContent = text;
    return row;
  }));
}

for (const button of buttons) {
  button.onclick = async () => {
    const response = await fetch(`orders/${button.value}`, { method: 'POST' }).catch(() => null);
    if (response) $('#error').textContent = response.ok ? '' : await response.text();
    else $('#error').textContent = 'The node did not confirm the order.';
  };
}
connect();
