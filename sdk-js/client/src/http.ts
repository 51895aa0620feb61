// One attempt of a request, and how to tell the app's response from that of a proxy or a captive portal.

import type { Reply } from './api.ts';

const TIMEOUT_MS = 30_000;
const PROBE_TIMEOUT_MS = 10_000;
/** A large body gets the time that it needs on a link of 80 kbit/s. */
const SLOWEST_BYTES_PER_MS = 10;

export interface Outgoing {
  method: string;
  url: string;
  body?: string;
  type?: string;
}

export interface Attempt {
  reply: Reply;
  batch?: string;
  /** The time that `Retry-After` names. */
  retryAt?: number;
  /** `batch` or `module`, if the node has responded without calling a module because it lacks that. */
  lacks?: string;
}

export const noReply = (text: string): Reply => ({ ok: false, status: 0, text });
export const UNREACHABLE = 'The server did not respond.';

/** The value of `numax-batch` that makes a node without the batch refuse the request. */
export const required = (batch?: string): string | undefined => batch && `${batch};required`;

export const absolute = (url: string): string => new URL(url, globalThis.document?.baseURI ?? location.href).href;

/** Throws for what `fetch` would refuse in every attempt. */
export function prepare(method: string, url: string, body: unknown): Outgoing {
  const outgoing: Outgoing = { method: method.toUpperCase(), url: absolute(url) };
  if (typeof body === 'string') {
    outgoing.body = body;
  } else if (body !== undefined && body !== null) {
    if (!/Object|Array]|Number|Boolean/.test(Object.prototype.toString.call(body)) || ArrayBuffer.isView(body)) {
      throw new TypeError(`The body of ${method} ${url} must be text or JSON data. Use fetch for files and forms.`);
    }
    outgoing.body = JSON.stringify(body);
    outgoing.type = 'application/json';
  }
  void new Request(outgoing.url, outgoing);
  return outgoing;
}

const hasType = (response: Response, type: string): boolean => Boolean(response.headers.get('content-type')?.includes(type));

/** A node adds `numax-batch` to a module's responses. A page of HTML without it comes from something in between. */
function isForeign(response: Response): boolean {
  return response.type === 'opaqueredirect' || (hasType(response, 'html') && !response.headers.has('numax-batch'));
}

export async function attempt(outgoing: Outgoing, init: RequestInit = {}): Promise<Attempt> {
  const { method, url, body, type } = outgoing;
  const headers = new Headers(init.headers);
  if (type) headers.set('content-type', type);
  const signal = AbortSignal.timeout(TIMEOUT_MS + Math.ceil((body?.length ?? 0) / SLOWEST_BYTES_PER_MS));
  try {
    const response = await fetch(url, { ...init, method, body, headers, signal, redirect: 'manual', cache: 'no-store' });
    const { ok, status } = response;
    const text = await response.text();
    const retryAt = parseRetryAfter(response.headers.get('retry-after'));
    if (isForeign(response)) {
      // A proxy's demand to sign in and its limit on bodies are as final as the app's.
      if (status === 401 || status === 413) return { reply: { ok, status, text: `A proxy responded with status ${status}.` } };
      return { reply: noReply('A proxy or a sign-in page responded instead of the server.'), retryAt };
    }
    const reply: Reply = { ok, status, text };
    if (hasType(response, 'json')) reply.json = parseJson(text);
    const batch = response.headers.get('numax-batch') ?? undefined;
    return { reply, retryAt, batch, lacks: response.headers.get('numax-refused') ?? undefined };
  } catch {
    return { reply: noReply(UNREACHABLE) };
  }
}

export function parseJson(text: string): any {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function parseRetryAfter(header: string | null): number | undefined {
  if (!header) return undefined;
  return /^\d+$/.test(header) ? Date.now() + Number(header) * 1000 : Date.parse(header) || undefined;
}

/** Whether a server responds at the origin of `url`. The question has no effect on the app. */
export async function isReachable(url: string): Promise<boolean> {
  const init: RequestInit = { method: 'HEAD', mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
  const response = await fetch(new URL('/_numax/client.js', url), init).catch(() => undefined);
  return response !== undefined && ![502, 503, 504, 511].includes(response.status);
}

/** Asks why a WebSocket was refused, because a browser does not show the handshake's status. */
export async function findRefusal(url: string, credentials?: RequestCredentials): Promise<{ status: number; reason: string } | undefined> {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), PROBE_TIMEOUT_MS);
  try {
    const response = await fetch(url, { credentials, signal: controller.signal, redirect: 'manual', cache: 'no-store' });
    if (response.ok || isForeign(response)) return undefined;
    return { status: response.status, reason: await response.text() };
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
    controller.abort();
  }
}
