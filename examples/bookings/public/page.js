// Shows the free seats, and the visitor's bookings beside their events.

import { connect, randomId } from '/_numax/client.js';

/** @typedef {{ id: string, title: string, starts: number, free: number }} Listing */

/** @type {(selector: string, parent?: ParentNode) => any} */
const find = (selector, parent = document) => parent.querySelector(selector);

const client = await connect({ name: 'bookings' });
/** @type {import('/_numax/client.js').Feed<Listing>} */
const events = client.live('events');

/** The references of the visitor's bookings for an event. All tabs share them. @type {(event: string) => string[]} */
const referencesOf = (event) => JSON.parse(localStorage.getItem(`bookings:${event}`) ?? '[]');

/** @type {(event: string, references: string[]) => void} */
const store = (event, references) => localStorage.setItem(`bookings:${event}`, JSON.stringify(references));

/** @type {(requests: import('/_numax/client.js').QueuedRequest[], event: string) => typeof requests} */
const about = (requests, event) => requests.filter(({ url }) => url.includes(`/bookings/${event}/`));

/** Why the browser could not store a request, by event. @type {Map<string, string>} */
const failures = new Map();

let isStoring = false;

/** The browser repeats the request with the same code until a node responds, so it holds one seat. @param {string} event */
async function hold(event) {
  if (isStoring || !find('form').reportValidity()) return;
  isStoring = true;
  failures.delete(event);
  const reference = `${event}/${randomId()}`;
  const refused = about(client.outbox.get().rejected, event);
  const kept = referencesOf(event).filter((earlier) => !refused.some(({ url }) => url.endsWith(earlier)));
  const change = client.live(`bookings/${reference}`).put({ id: reference, state: 'requested' });
  try {
    store(event, [...kept, reference]);
    for (const { id } of refused) await client.outbox.discard(id);
    await client.send('PUT', `bookings/${reference}`, { email: find('input').value }, [change]);
  } catch (error) {
    failures.set(event, /** @type {Error} */ (error).message);
  }
  isStoring = false;
  render();
  document.getElementById(`event-${event}`)?.scrollIntoView({ block: 'nearest' });
}

/** @type {Set<string>} */
const followed = new Set();

/** Returns a booking's row or none, and follows it from now on. @param {string} reference */
function bookingOf(reference) {
  const feed = client.live(`bookings/${reference}`);
  if (!followed.has(reference)) {
    followed.add(reference);
    feed.subscribe(() => queueMicrotask(render));
  }
  return feed.get().rows;
}

/** @param {Record<string, any>} booking */
function describe({ id, state, until }) {
  if (state === 'requested') return 'Your request is waiting. No seat is held yet.';
  if (state === 'held') return `Your seat is held until ${new Date(until * 1000).toLocaleTimeString()}. Pay with the reference ${id}.`;
  return state === 'paid' ? 'Your seat is booked.' : 'Your hold has ended.';
}

/** A screen reader announces each write to a status, even of the same text. @param {Element} element @param {string} text */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Updates an event's row in place, so that its button keeps the focus. @param {Listing} event */
function row({ id, title, starts, free }) {
  const item = document.getElementById(`event-${id}`) ?? find('template').content.firstElementChild.cloneNode(true);
  const bookings = referencesOf(id).flatMap(bookingOf);
  const [refused] = about(client.outbox.get().rejected, id);
  item.id = `event-${id}`;
  setText(find('h2', item), title);
  setText(find('time', item), new Date(starts * 1000).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' }));
  setText(find('span', item), free > 0 ? `${free} free` : 'Sold out');
  setText(find('.bookings', item), bookings.map(describe).join('\n'));
  setText(find('.error', item), failures.get(id) ?? (refused ? `You did not get a seat: ${refused.reply?.text.trim()}.` : ''));
  const button = find('button', item);
  // One unpaid seat for each event, so a second click holds no second seat.
  button.disabled = free <= 0 || bookings.some(({ state }) => ['requested', 'held'].includes(state));
  button.onclick = () => hold(id);
  return item;
}

function render() {
  const { rows, state, loaded } = events.get();
  const list = find('ul');
  const items = rows.map(row);
  if (items.length !== list.children.length || items.some((item, index) => item !== list.children[index])) list.replaceChildren(...items);
  list.classList.toggle('loaded', loaded);
  setText(find('#status'), { connecting: 'Connecting…', live: 'Live', offline: 'Offline', closed: 'Closed' }[state]);
}

events.subscribe(render);
client.outbox.subscribe(render);
addEventListener('storage', render);
find('form').addEventListener('submit', (/** @type {Event} */ event) => event.preventDefault());
