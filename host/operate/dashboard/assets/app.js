// Keyboard shortcuts, the theme, pausing, and the notice of a lost connection. htmx does the rest.

/** The node sends a heartbeat each second. After this long without one, the page reconnects. */
const SILENCE_MS = 10_000;
const NOTICE_MS = 6_000;

const root = document.documentElement;
/** @type {{ swap(options: object): Promise<void> }} */
const htmxApi = Reflect.get(window, 'htmx');

/** @param {string} id */
const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * @param {string} name
 * @param {(detail: any) => void} handler
 */
function onHtmx(name, handler) {
  document.addEventListener(`htmx:${name}`, (event) => handler(/** @type {CustomEvent} */ (event).detail));
}

// `fetch` rejects URLs with a password. The browser remembers the password of a link, so the page can drop it.
if (new URL(document.baseURI).password) location.replace(location.origin + location.pathname + location.search);

// Theme

const savedTheme = localStorage.getItem('numax-theme');
if (savedTheme) root.dataset.theme = savedTheme;

function switchTheme() {
  const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  const next = (root.dataset.theme ?? system) === 'dark' ? 'light' : 'dark';
  root.dataset.theme = next;
  localStorage.setItem('numax-theme', next === system ? '' : next);
}

// Updates

let updatedAt = Date.now();
/** The latest content that arrived during a pause. */
let heldContent = '';
let silenceTimer = 0;

function togglePause() {
  byId('pause').textContent = root.classList.toggle('paused') ? 'Resume' : 'Pause';
  if (heldContent) htmxApi.swap({ text: heldContent, sourceElement: byId('live'), target: byId('live'), swap: 'none' });
  heldContent = '';
}

/** @param {number} [status] */
function showOffline(status) {
  const reason = status === 401 ? 'The token is no longer valid. Reload to sign in.' : 'The node does not respond. Reconnecting…';
  byId('offline').textContent = `${reason} This data is from ${new Date(updatedAt).toLocaleTimeString()}.`;
  byId('offline').hidden = false;
}

onHtmx('sse:before:message', (detail) => {
  updatedAt = Date.now();
  byId('offline').hidden = true;
  clearTimeout(silenceTimer);
  silenceTimer = window.setTimeout(() => {
    if (document.hidden) return; // htmx closes the stream of a background tab
    showOffline();
    detail.connection.reader?.cancel();
  }, SILENCE_MS);
  if (detail.message.id === 'content' && root.classList.contains('paused')) {
    heldContent = detail.message.data;
    detail.cancelled = true;
  }
});

onHtmx('sse:error', ({ status, connection }) => {
  // Leaving the page also breaks the stream, so only a failed attempt to reconnect counts.
  if (connection?.attempt > 0) showOffline(status);
});

document.addEventListener('input', ({ target }) => {
  if (!(target instanceof Element && target.closest('#filter'))) return;
  const fields = [...new FormData(/** @type {HTMLFormElement} */ (byId('filter')))];
  const query = new URLSearchParams(fields.filter(([, value]) => value).map(([name, value]) => [name, String(value)]));
  history.replaceState(null, '', `?${query}`);
  if (root.classList.contains('paused')) togglePause();
});

// Notices

let noticeTimer = 0;

/**
 * @param {string} text
 * @param {'ok' | 'error' | 'pending'} kind
 */
function showNotice(text, kind) {
  byId('notice').replaceChildren(Object.assign(document.createElement('div'), { className: `alert ${kind}`, textContent: text }));
  expireNotice();
}

/** A success disappears by itself. A failure stays until a click or Escape. */
function expireNotice() {
  clearTimeout(noticeTimer);
  noticeTimer = window.setTimeout(() => byId('notice').querySelector('.ok')?.remove(), NOTICE_MS);
}

onHtmx('before:request', ({ ctx }) => {
  if (ctx.target === byId('notice')) showNotice('Working…', 'pending');
});
onHtmx('after:request', expireNotice);
onHtmx('error', ({ ctx }) => {
  if (ctx?.target === byId('notice')) showNotice('The node did not respond. Check whether the action took effect.', 'error');
  else showOffline();
});

/** @param {Element} code */
async function copy(code) {
  try {
    await navigator.clipboard.writeText(code.textContent ?? '');
    showNotice('Copied the command', 'ok');
  } catch {
    getSelection()?.selectAllChildren(code);
    showNotice('Press Ctrl+C to copy the selected command', 'ok');
  }
}

// Mouse and keyboard

document.addEventListener('click', ({ target }) => {
  if (!(target instanceof Element)) return;
  if (target.id === 'theme') switchTheme();
  else if (target.id === 'pause') togglePause();
  else if (target.matches('.copy') && target.previousElementSibling) copy(target.previousElementSibling);
  else if (target.closest('#notice') && getSelection()?.isCollapsed) byId('notice').replaceChildren();
});

/** @param {number} step */
function moveSelection(step) {
  const links = [...byId('view').querySelectorAll('a')].filter((link) => link.closest('tbody, .finding'));
  const focused = links.findIndex((link) => link === document.activeElement);
  const current = focused >= 0 ? focused : links.findIndex((link) => link.closest('[aria-current]'));
  links[Math.max(0, current + step)]?.focus();
}

document.addEventListener('keydown', (event) => {
  const { key, target } = event;
  if (key === 'Enter' && (event.ctrlKey || event.metaKey) && target instanceof HTMLTextAreaElement) target.form?.requestSubmit();
  if (event.ctrlKey || event.metaKey || event.altKey || !(target instanceof HTMLElement)) return;
  if (target.matches('input, select, textarea')) {
    if (key === 'Escape') target.blur();
    return;
  }
  // The browser presses a focused button and closes the help.
  if (key === ' ' && target.matches('button')) return;
  if (key === 'Escape' && byId('help').matches(':popover-open')) return;

  const control = document.querySelector(`[data-key="${CSS.escape(key)}"]`);
  if (key === 'j' || key === 'k') moveSelection(key === 'j' ? 1 : -1);
  else if (key === 'Escape' && byId('notice').hasChildNodes()) byId('notice').replaceChildren();
  else if (control instanceof HTMLInputElement || control instanceof HTMLTextAreaElement) control.focus();
  else if (control instanceof HTMLElement) control.click();
  else return;
  event.preventDefault();
});
