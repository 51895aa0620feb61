// Renders the rows that the feed sends, and turns the user's actions into requests.

import { Outbox } from './outbox.js';

/** @typedef {{ key: string, field: string, position: string, value: string | null }} Row */

/** @param {string} selector @param {ParentNode} parent */
const $ = (selector, parent = document) => /** @type {HTMLInputElement} */ (parent.querySelector(selector));

/** @type {Map<string, Row>} */
const items = new Map();
/** @type {Map<string, Row>} */
const done = new Map();
const list = $('ul');
const outbox = new Outbox((unsent, error) => {
  $('#unsent').textContent = unsent ? `· ${unsent} not saved yet` : '';
  if (error !== undefined) $('#error').textContent = error;
  if (error) render();
});
let ready = false;

function connect() {
  const feed = new WebSocket(`${location.origin.replace('http', 'ws')}/feed`);
  feed.onmessage = ({ data }) => {
    const event = JSON.parse(data);
    if (event.begin) {
      ready = false;
      items.clear();
      done.clear();
    }
    event.rows?.forEach(apply);
    if (event.ready) ready = true;
    if (event.ready || event.rows) render();
    if (event.ready || event.topic || event.missed) fetchStatus();
  };
  feed.onclose = () => {
    ready = false;
    showStatus('Offline', 'Keep this page open. It saves your changes when the node is back.');
    setTimeout(connect, 1000);
  };
}

/** @param {Row} row */
function apply(row) {
  const rows = row.key === 'todo:items' ? items : done;
  if (row.value === null) rows.delete(row.field);
  else rows.set(row.field, row);
}

let statusRequests = 0;
async function fetchStatus() {
  const request = ++statusRequests;
  const status = await fetch('status').then((response) => response.json()).catch(() => null);
  if (!ready || request !== statusRequests) return;
  if (!status) return void setTimeout(fetchStatus, 1000);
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

/** Updates the elements in place, so that a remote change does not interrupt typing. */
function render() {
  if (!ready) return;
  for (const item of list.querySelectorAll('li')) if (!items.has(item.id)) item.remove();
  const sorted = [...items].sort(([, a], [, b]) => (a.position < b.position ? -1 : 1));
  sorted.forEach(([id, row], index) => {
    const item = document.getElementById(id) ?? createItem(id);
    // Moving the focused item would blur it, so the others move around it.
    if (item.contains(document.activeElement)) while (list.children[index] !== item) list.append(list.children[index]);
    else if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
    if (!item.classList.contains('editing')) $('.title', item).value = JSON.parse(String(row.value)).title;
    $('.done', item).checked = done.has(id);
  });
  const finished = sorted.filter(([id]) => done.has(id)).length;
  $('#count').textContent = items.size ? `${finished} of ${items.size} done` : 'Nothing to do yet.';
}

/** @param {string} id */
function createItem(id) {
  const item = document.importNode($('li', document.querySelector('template')?.content), true);
  const [title, checkbox] = [$('.title', item), $('.done', item)];
  const url = `todos?id=${encodeURIComponent(id)}`;
  item.id = id;
  title.oninput = () => item.classList.add('editing');
  title.onblur = () => {
    if (item.classList.contains('editing')) outbox.send('PATCH', url, { title: title.value });
    item.classList.remove('editing');
  };
  title.onkeydown = (event) => {
    if (event.isComposing || !['Enter', 'Escape'].includes(event.key)) return;
    event.preventDefault();
    if (event.key === 'Escape') {
      item.classList.remove('editing');
      render();
    }
    title.blur();
  };
  checkbox.onchange = () => outbox.send('PATCH', url, { done: checkbox.checked });
  $('.delete', item).onclick = () => outbox.send('DELETE', url);
  makeMovable(item, (place) => outbox.send('PATCH', url, place));
  return item;
}

/**
 * Lets the user reorder an item by mouse, touch or keyboard.
 * @param {HTMLElement} item @param {(place: Record<string, string>) => void} move
 */
function makeMovable(item, move) {
  const grip = $('.grip', item);
  const clearMarker = () => $('[data-drop]')?.removeAttribute('data-drop');
  grip.onkeydown = (event) => {
    if (event.key === 'ArrowUp' && item.previousElementSibling) move({ before: item.previousElementSibling.id });
    if (event.key === 'ArrowDown' && item.nextElementSibling) move({ behind: item.nextElementSibling.id });
    if (event.key.startsWith('Arrow')) event.preventDefault();
  };
  grip.onpointerdown = (event) => grip.setPointerCapture(event.pointerId);
  grip.onpointermove = (event) => {
    const target = document.elementFromPoint(event.clientX, event.clientY)?.closest('li');
    if (!target || !grip.hasPointerCapture(event.pointerId)) return;
    clearMarker();
    if (target !== item) target.dataset.drop = target.offsetTop < item.offsetTop ? 'before' : 'behind';
  };
  grip.onpointerup = () => {
    const target = $('[data-drop]');
    if (target?.dataset.drop) move({ [target.dataset.drop]: target.id });
  };
  grip.onlostpointercapture = clearMarker;
}

$('form').onsubmit = (event) => {
  event.preventDefault();
  outbox.send('POST', 'todos', { title: $('#new').value, token: crypto.getRandomValues(new Uint32Array(3)).join('-') });
  $('#new').value = '';
};
connect();
