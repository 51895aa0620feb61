// In Node.js, `#async-hooks` is the real class. A module gets ../async-context/storage.js.

export { AsyncLocalStorage } from 'node:async_hooks';
