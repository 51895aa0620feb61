// `Response` of the Fetch standard. Its headers are always mutable, so middleware can add to a fetched response.

import { Body, STATE, extract, fromState } from './body.js';
import { Headers } from './headers.js';

/**
 * @typedef {object} ResponseFields
 * @property {number} status
 * @property {string} statusText
 * @property {string} [type]
 * @property {string} [url]
 * @property {boolean} [redirected]
 */
/** @typedef {import('./body.js').BodyState & ResponseFields} ResponseState */
/** @typedef {{ status?: number, statusText?: string, headers?: import('./headers.js').HeadersInit }} ResponseInit */

export const REDIRECTS = [301, 302, 303, 307, 308];

/** @param {number} status */
export const allowsBody = (status) => status !== 204 && status !== 205 && status !== 304;

/** @extends {Body<ResponseState>} */
export class Response extends Body {
  /**
   * @param {unknown} [body]
   * @param {ResponseInit | null} [init]
   */
  constructor(body = null, init = null) {
    if (typeof init !== 'object') throw new TypeError('the second argument of Response must be an object, such as { status: 404 }');
    const status = (init?.status ?? 200) | 0;
    if (status < 200 || status > 599) throw new RangeError(`the status of a response must be from 200 to 599, not ${init?.status}`);
    if (body !== null && !allowsBody(status)) throw new TypeError(`a response with the status ${status} cannot have a body`);
    const headers = new Headers(init?.headers ?? undefined);
    super({ status, statusText: `${init?.statusText ?? ''}`, headers, content: body === null ? null : extract(body, headers) });
  }

  /**
   * @param {unknown} value
   * @param {ResponseInit | null} [init]
   */
  static json(value, init) {
    const text = JSON.stringify(value);
    if (text === undefined) throw new TypeError('the value is not JSON serializable');
    const response = new Response(null, init);
    const { status, headers } = response;
    if (!allowsBody(status)) throw new TypeError(`a response with the status ${status} cannot have a body`);
    if (!headers.has('content-type')) headers.set('content-type', 'application/json');
    response[STATE].content = extract(text, headers);
    return response;
  }

  /** @param {string | URL} url */
  static redirect(url, status = 302) {
    if (!REDIRECTS.includes(Number(status))) throw new RangeError(`${status} is not a redirect status`);
    return new Response(null, { status, headers: { location: new URL(url).href } });
  }

  /** @returns {Response} */
  static error() {
    return fromState(Response, { type: 'error', status: 0, statusText: '', headers: new Headers(), content: null });
  }

  get status() {
    return this[STATE].status;
  }

  get statusText() {
    return this[STATE].statusText;
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  get type() {
    return this[STATE].type ?? 'default';
  }

  get url() {
    return this[STATE].url ?? '';
  }

  get redirected() {
    return this[STATE].redirected ?? false;
  }

  /** @returns {Response} */
  clone() {
    return fromState(Response, { ...this[STATE], headers: new Headers(this.headers), content: this[STATE].content?.clone() ?? null });
  }
}
