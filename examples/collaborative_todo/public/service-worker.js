// Lets the page load while the browser reaches no node. The client stores the todos and the waiting edits itself.

const PATHS = ['./', 'style.css', 'page.js', 'drag.js', 'position.js', '/_numax/client.js'];
const FILES = PATHS.map((path) => new URL(path, location.href).href);

/** A link can go silent without an error. After this time, the page loads from the stored copy. */
const PATIENCE_MS = 2000;

addEventListener('install', (/** @type {any} */ event) => {
  event.waitUntil(caches.open('todos').then((cache) => cache.addAll(FILES)));
});

addEventListener('fetch', (/** @type {any} */ event) => {
  const [file] = event.request.url.split(/[?#]/);
  if (FILES.includes(file)) event.respondWith(load(event.request, file));
  if (event.request.mode === 'navigate') event.waitUntil(leaveOtherApp());
});

/** During development, another app may get this address later. */
async function leaveOtherApp() {
  const response = await fetch(location.href).catch(() => undefined);
  if (response?.status === 404) await /** @type {any} */ (self).registration.unregister();
}

/** Prefers the node's file, so that a new version shows at once. @param {Request} request @param {string} file */
async function load(request, file) {
  const cache = await caches.open('todos');
  const fetched = fetch(request).then(async (response) => {
    if (response.ok) await cache.put(file, response.clone());
    return response;
  });
  const timeout = new Promise((resolve) => setTimeout(resolve, PATIENCE_MS));
  const response = await Promise.race([fetched, timeout]).catch(() => undefined);
  if (response && ![502, 503, 504].includes(response.status)) return response;
  return (await cache.match(file)) ?? fetched;
}
