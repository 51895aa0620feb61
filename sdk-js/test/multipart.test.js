import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseMultipart } from '../src/multipart.js';

const describe = (form) =>
  Promise.all(
    Array.from(form, async ([name, value]) =>
      typeof value === 'string' ? [name, value] : [name, value.name, value.type, Buffer.from(await value.arrayBuffer())],
    ),
  );
const parse = (body, type = 'multipart/form-data; boundary=xyz') => parseMultipart(new TextEncoder().encode(body), type);
const part = (disposition, content) => `--xyz\r\nContent-Disposition: form-data; ${disposition}\r\n\r\n${content}\r\n`;

test('a form that Node encodes is parsed unchanged', async () => {
  const form = new FormData();
  form.append('grün "1"\r\n', '\ufefftea\0\r\n\r\n--');
  form.append('empty', '');
  for (const [size, name] of [[0, 'a; name=b'], [256, 'C:\\dir\\'], [200_000, '茶 "100%".bin']]) {
    form.append('f', new File([Uint8Array.from({ length: size }, (_, i) => i)], name, { type: 'image/png' }));
  }
  const response = new Response(form);
  const parsed = parseMultipart(new Uint8Array(await response.arrayBuffer()), response.headers.get('content-type'));
  assert.deepEqual(await describe(parsed), await describe(form));
});

test('delimiters and headers are found across the border of a search window', () => {
  for (let size = 65_380; size < 65_560; size++) {
    const form = parse(`${part('name=a', '-'.repeat(size))}${part('name=b', '')}--xyz--`);
    assert.deepEqual([form.get('a').length, form.get('b')], [size, '']);
  }
});

test('the spellings of other clients are accepted', () => {
  const files = ['filename="a\\"b"; NAME=f', "name=f; filename=x; filename*=utf-8''gr%C3%BCn", 'name="f"; filename=""'];
  const empty = '--xyz \r\ncontent-disposition:form-data;name=e\r\n\r\n';
  const body = `preamble\r\n${files.map((file) => part(file, '')).join('')}${empty}--xyz--\r\nepilogue`;
  const form = parse(body, 'multipart/form-data; charset=utf-8; Boundary="xyz"');
  assert.deepEqual(form.getAll('f').map((file) => file.name), ['a"b', 'grün', '']);
  assert.equal(form.get('e'), '');
});

test('a truncated or malformed body is an error', () => {
  const body = `${part('name=a', 'one')}${part('name=b; filename=b', 'two')}--xyz--`;
  for (let length = 1; length < body.length; length++) assert.throws(() => parse(body.slice(0, length)), TypeError);
  assert.throws(() => parse(body, 'multipart/form-data'), /has no boundary/);
  assert.throws(() => parse(body.replace('name=a', 'x=a')), /with a name/);
  assert.throws(() => parse(body.replace('one', 'one\r\n--xyzw')), /inside a part/);
  assert.throws(() => parse(body.replace('\r\n\r\n', '\r\n')), /no empty line/);
});

test('a search window may begin with 0xFF', () => {
  const body = Buffer.from(`${part('name=f; filename=f', '\xff'.repeat(200_000))}--xyz--`, 'latin1');
  assert.equal(parseMultipart(body, 'multipart/form-data; boundary=xyz').get('f').size, 200_000);
});
