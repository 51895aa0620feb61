/** 32 random hexadecimal digits. Unlike `crypto.randomUUID`, it also works on a page without HTTPS. */
export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}
