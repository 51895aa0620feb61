// The guest's Request, whose own signal replaces the default timeout of the SDK's `fetch`.

import assert from 'node:assert/strict';
import test from 'node:test';
import { Request, hasOwnSignal } from '../src/web/request.js';

const ADDRESS = 'https://tea.test/';

const withCopies = (request) => [request, request.clone(), new Request(request), new Request(ADDRESS, request)];

test('a given signal stays with a request and its copies', () => {
  const { signal } = new AbortController();
  for (const request of withCopies(new Request(ADDRESS, { signal }))) {
    assert.equal(request.signal, signal);
    assert.equal(hasOwnSignal(request), true);
  }
});

test('reading the default signal does not give a request its own', () => {
  const original = new Request(ADDRESS);
  assert.equal(original.signal.aborted, false);
  for (const request of withCopies(original)) assert.equal(hasOwnSignal(request), false);
});
