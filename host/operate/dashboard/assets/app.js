// Keyboard shortcuts, the theme, pausing, and the notices of a lost connection or a failed request. htmx does the rest.

/** The node sends a heartbeat each second. After this long without one, the page reconnects. */
const SILENCE_MS = 10_000;
const NOTICE_MS = 6_000;
const FILTER_RETRY_MS = 2_000;

const root = document.documentElement;
/** @type {{ swap(options: object): Promise<void> }} */
const htmxApi = Reflect.get(window, 'htmx');

/** @typedef {'ok' | 'error' | 'pending'} Tone */

/** @param {string} id */
const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * @param {string} name
 * @param {(detail: any, event: Event) => void} handler
 */
function onHtmx(name, handler) {
  document.addEventListener(`htmx:${name}`, (event) => handler(/** @type {CustomEvent} */ (event).detail, event));
}

/**
 * Replaces the content of an element with a message.
 * @param {Element} target
 * @param {string} text
 * @param {Tone} tone
 */
function showIn(target, text, tone) {
  target.replaceChildren(Object.assign(document.createElement('div'), { className: `alert ${tone}`, textContent: text }));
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
 * @param {Tone} tone
 */
function showNotice(text, tone) {
  showIn(byId('notice'), text, tone);
  expireNotice();
}

/** A success disappears by itself. A failure stays until a click or Escape. */
function expireNotice() {
  clearTimeout(noticeTimer);
  noticeTimer = window.setTimeout(() => byId('notice').querySelector('.ok')?.remove(), NOTICE_MS);
}

// Requests. What a request was to replace never stays in place of its result.

let filterTimer = 0;

/**
 * @param {{ sourceElement: Element, target: Element, response?: { status: number } }} request
 * @param {string} reason
 */
function showFailure({ sourceElement, target, response }, reason) {
  if (sourceElement.hasAttribute('hx-sse:connect')) {
    showOffline(response?.status);
  } else if (target.id === 'notice') {
    showNotice(sourceElement.hasAttribute('hx-post') && !response ? `${reason} Check whether the action took effect.` : reason, 'error');
  } else if (target.id === 'live') {
    // This also removes the stream of the previous filter.
    showIn(target, `${reason} The filter is applied as soon as possible.`, 'error');
    filterTimer = window.setTimeout(() => /** @type {HTMLFormElement} */ (sourceElement).requestSubmit(), FILTER_RETRY_MS);
  } else {
    showIn(target, reason, 'error');
  }
}

onHtmx('before:request', ({ ctx }) => {
  if (ctx.target.id === 'notice') showNotice('Working…', 'pending');
  if (ctx.target.id === 'live') clearTimeout(filterTimer);
  if (ctx.target.id === 'result') {
    showIn(ctx.target, 'Running…', 'pending');
    byId('outdated').hidden = true;
  }
});

onHtmx('after:request', ({ ctx }, event) => {
  const { status, headers } = ctx.response;
  const type = headers.get('content-type') ?? '';
  expireNotice();
  if (headers.has('numax-dashboard') && type.startsWith('text/html')) return;
  event.preventDefault();
  const isRefusal = status >= 400 && status < 500 && type.startsWith('text/plain');
  if (isRefusal) showFailure(ctx, ctx.text.trim().slice(0, 300));
  else showFailure({ ...ctx, response: undefined }, `The node is not available: the request got status ${status}.`);
});

onHtmx('error', ({ ctx }) => {
  if (ctx?.target) showFailure({ ...ctx, response: undefined }, 'The node did not respond.');
  else showOffline();
});

onHtmx('finally:request', ({ ctx }) => {
  // Content that was held during a pause belongs to the previous filter.
  if (ctx.target.id === 'live') heldContent = '';
});

document.addEventListener('input', ({ target }) => {
  if (target instanceof Element && target.closest('#query')) byId('outdated').hidden = !byId('result').hasChildNodes();
});

// Mouse and keyboard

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
  if (key === ' ' && target.matches('button, summary')) return;
  if (key === 'Escape' && byId('help').matches(':popover-open')) return;

  const control = document.querySelector(`[data-key="${CSS.escape(key)}"]`);
  if (key === 'j' || key === 'k') moveSelection(key === 'j' ? 1 : -1);
  else if (key === 'Escape' && byId('notice').hasChildNodes()) byId('notice').replaceChildren();
  else if (control instanceof HTMLInputElement || control instanceof HTMLTextAreaElement) control.focus();
  else if (control instanceof HTMLElement) control.click();
  else return;
  event.preventDefault();
});
