// Renders the rows of the feed, and turns the user's actions into requests.

import { connect, randomId, request } from '/_numax/client.js';
import { makeMovable } from './drag.js';
import { between } from './position.js';

/** @typedef {{ id: string, title: string, done: number | boolean, position: string }} Todo */

/** @param {string} selector @param {ParentNode} parent */
const $ = (selector, parent = document) => /** @type {HTMLInputElement} */ (parent.querySelector(selector));

/** A title that was being typed when its page closed. A page cannot start a request reliably while it unloads, so the next page sends this. */
const DRAFT = 'todo-draft';

const client = await connect({ name: 'todos' });
/** @type {import('/_numax/client.js').Feed<Todo>} */
const todos = client.live('todos');
const list = $('ul');

/**
 * Stores a request in the browser, and shows its change at once. Returns false if the browser cannot store it.
 * @param {string} method @param {string} id @param {object | undefined} body @param {import('/_numax/client.js').Change} change
 */
async function send(method, id, body, change) {
  const error = await client.send(method, `todos/${id}`, body, [change]).then(() => '', ({ message }) => message);
  $('#error').textContent = error;
  render();
  return !error;
}

/** @param {string} id @param {Partial<Todo>} columns */
const update = (id, columns) => send('PATCH', id, columns, todos.update({ id, ...columns }));

const sorted = () => todos.get().rows.toSorted((a, b) => (`${a.position} ${a.id}` < `${b.position} ${b.id}` ? -1 : 1));

/** Updates the elements in place, so that a remote change does not interrupt typing. */
function render() {
  const { loaded, waiting } = todos.get();
  const rows = sorted();
  const ids = new Set(rows.map(({ id }) => `todo-${id}`));
  for (const item of list.querySelectorAll('li')) if (!ids.has(item.id)) item.remove();
  rows.forEach((todo, index) => {
    const item = document.getElementById(`todo-${todo.id}`) ?? createItem(todo.id);
    // Moving the focused item would blur it, so the others move around it.
    if (item.contains(document.activeElement)) while (list.children[index] !== item) list.append(list.children[index]);
    else if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
    if (!item.classList.contains('editing')) $('.title', item).value = todo.title;
    $('.done', item).checked = Boolean(todo.done);
    $('.waiting', item).hidden = !waiting.has(todo);
  });
  if (rows.length) $('#count').textContent = `${rows.filter(({ done }) => done).length} of ${rows.length} done`;
  else $('#count').textContent = loaded ? 'Nothing to do yet.' : '';
}

/** @param {string} id */
function createItem(id) {
  const item = document.importNode($('li', document.querySelector('template')?.content), true);
  const title = $('.title', item);
  item.id = `todo-${id}`;
  title.oninput = () => item.classList.add('editing');
  title.onblur = async () => {
    if (!item.classList.contains('editing')) return;
    if (title.value.trim() && !(await update(id, { title: title.value.trim() }))) return;
    endEditing();
  };
  title.onkeydown = (event) => {
    if (event.isComposing || !['Enter', 'Escape'].includes(event.key)) return;
    event.preventDefault();
    if (event.key === 'Escape') endEditing();
    title.blur();
  };
  function endEditing() {
    item.classList.remove('editing');
    render();
  }
  $('.done', item).onchange = () => update(id, { done: $('.done', item).checked });
  // The second click of a double click would hit the next todo's button.
  $('.delete', item).onclick = ({ detail }) => detail < 2 && send('DELETE', id, undefined, todos.remove(id));
  makeMovable(item, $('.grip', item), (index) => {
    const others = sorted().filter((todo) => todo.id !== id);
    update(id, { position: between(others[index - 1]?.position, others[index]?.position) });
  });
  return item;
}

$('form').onsubmit = async (event) => {
  event.preventDefault();
  const todo = { id: randomId(), title: $('#new').value.trim(), position: between(sorted().at(-1)?.position) };
  if (!todo.title) return;
  $('#new').value = '';
  if (!(await send('PUT', todo.id, todo, todos.put(todo)))) $('#new').value ||= todo.title;
};

/** @param {import('/_numax/client.js').OutboxSnapshot} outbox */
function renderOutbox({ waiting, rejected }) {
  $('#unsent').textContent = waiting.length ? `· ${waiting.length} waiting` : '';
  $('#rejected').hidden = !rejected.length;
  if (!rejected.length) return;
  const [{ id, body, reply }] = rejected;
  const { title } = JSON.parse(body ?? '{}');
  $('#rejected span').textContent = `${title ? `“${title}”` : 'A change'} was not saved. ${reply?.text.trim()}`;
  $('#rejected button').onclick = () => client.outbox.discard(id);
}

let statusRequests = 0;
async function renderStatus() {
  const number = ++statusRequests;
  const { state, error } = todos.get();
  if (state === 'offline') return showStatus('Offline', 'Changes wait in this browser until a node responds.');
  if (state === 'closed') return showStatus('Closed', error?.reason);
  if (state === 'connecting') return;
  const { json: status } = await request('GET', 'status');
  if (number !== statusRequests) return;
  if (!status) return void setTimeout(renderStatus, 1000);
  const node = `Node ${status.node.slice(0, 6)}`;
  if (status.peers) showStatus(`${node} · ${status.peers} ${status.peers === 1 ? 'peer' : 'peers'}`);
  else showStatus(`${node} · cut off`, 'Changes are saved here and will merge later.');
}

/** @param {string} text @param {string} warning */
function showStatus(text, warning = '') {
  $('#status').textContent = text;
  $('#status').classList.toggle('good', !warning);
  $('#hint').textContent = warning;
}

let shownState = '';
todos.subscribe(({ state }) => {
  render();
  if (state !== shownState) renderStatus();
  shownState = state;
});
todos.listen(renderStatus);
client.outbox.subscribe(renderOutbox);
$('form button').disabled = false;

// All tabs share the storage, so the draft goes there only when nobody types it any more.
addEventListener('pagehide', () => {
  const item = $('.editing');
  if (item) localStorage.setItem(DRAFT, JSON.stringify({ id: item.id.slice('todo-'.length), title: $('.title', item).value.trim() }));
});
// The browser has kept the page for its Back button, and the user can go on typing.
addEventListener('pageshow', ({ persisted }) => persisted && $('.editing') && localStorage.removeItem(DRAFT));

const draft = JSON.parse(localStorage.getItem(DRAFT) ?? '{}');
if (!draft.title || (await update(draft.id, { title: draft.title }))) localStorage.removeItem(DRAFT);

// Browsers have service workers only with HTTPS or on localhost.
navigator.serviceWorker?.register('service-worker.js').catch(console.warn);
