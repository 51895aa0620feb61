// Reads and validates requests.

import { SqliteError } from '@numax/sdk';
import type { Context } from 'hono';

/** Becomes a response with the body `{"errors": {FIELD: [MESSAGE]}}`, and rolls the turn back. */
export class ApiError extends Error {
  constructor(readonly status: number, readonly field: string, message: string) {
    super(message);
  }
}

/** Turns a violated constraint of schema.sql into the API's error. */
export function explain(error: Error): Error {
  if (!(error instanceof SqliteError)) return error;
  const field = /username|email|slug/.exec(error.message)?.[0];
  if (error.code === 'SQLITE_CONSTRAINT_UNIQUE' && field) return new ApiError(409, field, 'has already been taken');
  // Only articles are ever deleted. This one was deleted after the request had found it.
  if (error.code === 'SQLITE_CONSTRAINT_FOREIGNKEY') return new ApiError(404, 'article', 'not found');
  return error;
}

export type Input = Record<string, unknown>;

/** The object that the request's JSON has under `name`. */
export async function readBody(c: Context, name: string): Promise<Input> {
  const input: unknown = (await c.req.json().catch(() => undefined))?.[name];
  if (typeof input !== 'object' || input === null) throw new ApiError(422, name, 'must be a JSON object');
  return input as Input;
}

/** Checks that a value is a text that is not blank. */
export function text(value: unknown, field: string, maxLength = 200): string {
  if (typeof value !== 'string' || !value.trim()) throw new ApiError(422, field, "can't be blank");
  if (value.length > maxLength) throw new ApiError(422, field, `must have at most ${maxLength} characters`);
  // A page that shortens its input can cut an emoji in half, and the database takes only Unicode.
  return value.replace(/[\ud800-\udfff]/gu, '\ufffd');
}

/** A query parameter that counts rows. */
export function count(c: Context, name: string, fallback: number): number {
  const value = c.req.query(name) ?? String(fallback);
  if (!/^\d{1,9}$/.test(value)) throw new ApiError(422, name, 'must be a whole number');
  return Number(value);
}

export function found<T>(value: T | undefined, field: string): T {
  if (value === undefined) throw new ApiError(404, field, 'not found');
  return value;
}
