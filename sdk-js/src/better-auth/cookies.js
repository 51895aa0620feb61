// The attribute `Secure`, for options that do not name the app's protocol. Better Auth would ask `NODE_ENV`, which a module lacks.

/** @import { BetterAuthOptions } from 'better-auth' */

/**
 * Whether the options leave it to each request. Cookies are then `Secure`, and `allowPlainHttp` makes the exception.
 * @type {(options: BetterAuthOptions) => boolean}
 */
export function dependsOnRequest({ baseURL, advanced }) {
  if (advanced?.useSecureCookies !== undefined || advanced?.defaultCookieAttributes?.secure !== undefined) return false;
  return typeof baseURL === 'object' ? (baseURL.protocol ?? 'auto') === 'auto' : !baseURL;
}

/**
 * Removes `Secure` from a response's cookies if its request came over plain HTTP, where a browser would drop them. The headers need
 * no trusted proxy, because they can only keep the attribute or affect their sender.
 * @param {Headers} response
 * @param {{ url?: string, headers?: HeadersInit }} request
 */
export function allowPlainHttp(response, request) {
  const headers = new Headers(request.headers);
  const clues = [request.url, headers.get('origin'), headers.get('x-forwarded-proto')].flatMap((clue) => clue ?? []);
  const isPlain = clues.some((clue) => clue.startsWith('http')) && !clues.some((clue) => clue.startsWith('https'));
  const cookies = response.getSetCookie();
  if (!isPlain || cookies.length === 0) return;
  response.delete('set-cookie');
  for (const cookie of cookies) response.append('set-cookie', cookie.startsWith('__') ? cookie : cookie.replace(/; Secure(?=;|$)/, ''));
}
