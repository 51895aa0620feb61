// Parses and encodes multipart/form-data bodies (RFC 7578).

/** Bytes that are searched for delimiters at a time. Bounds the memory that the search needs. */
const WINDOW = 1 << 16;

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Gives one character for each byte, so an index into its text is an index into the bytes. */
const singleByte = new TextDecoder('latin1', { ignoreBOM: true });

/** @param {string} reason */
const malformed = (reason) => new TypeError(`the body is not valid multipart/form-data: ${reason}`);

/**
 * Makes a function that finds ASCII text in `bytes`, at ascending positions. It uses the native string search: the engine
 * has no JIT, and a loop over the bytes of a large upload would exceed the CPU quota.
 * @param {Uint8Array} bytes
 * @returns {(text: string, from: number) => number} the index of the text, or -1
 */
function searcher(bytes) {
  let start = 0;
  let window = '';
  return (text, from) => {
    for (;;) {
      const index = window.indexOf(text, from - start);
      if (index >= 0) return start + index;
      const end = start + window.length;
      if (end >= bytes.length) return -1;
      // Windows overlap, because the text can lie across their border.
      start = Math.max(from, end - text.length);
      const chunk = bytes.subarray(start, start + text.length + WINDOW);
      // The decoder of some Node versions drops a leading 0xFF.
      window = singleByte.decode(chunk).padStart(chunk.length, '\xff');
    }
  };
}

/**
 * The parameters of a header value, by their names in lower case.
 * @param {string} header
 * @returns {Map<string, string>}
 */
function parameters(header) {
  // Browsers send a backslash as it is. Other clients write a quote as `\"`, which is then not the last one of its value.
  const found = header.matchAll(/;\s*([^\s=;]+)\s*=\s*(?:"([^]*?)"\s*(?=;|$)|([^\s;]*))/g);
  return new Map(Array.from(found, ([, name, quoted, token]) => [name.toLowerCase(), quoted?.replaceAll('\\"', '"') ?? token]));
}

/**
 * Reverses the escapes that browsers use in field names and file names.
 * @param {string} name
 */
const unescapeName = (name) => name.replace(/%(?:0A|0D|22)/gi, (escape) => decodeURIComponent(escape));

/**
 * The file name of a part, or undefined for a text field.
 * @param {Map<string, string>} disposition
 * @returns {string | undefined}
 */
function fileName(disposition) {
  const plain = disposition.get('filename');
  const extended = disposition.get('filename*');
  if (extended === undefined) return plain && unescapeName(plain);
  try {
    return decodeURIComponent(extended.replace(/^[^']*'[^']*'/, ''));
  } catch {
    throw malformed('the filename* of a part is not UTF-8');
  }
}

/**
 * @param {FormData} form
 * @param {string} headers the header lines of a part, each after a line break
 * @param {Uint8Array<ArrayBuffer>} content
 */
function appendPart(form, headers, content) {
  const disposition = parameters(/\r\ncontent-disposition:\s*form-data([^\r]*)/i.exec(headers)?.[1] ?? '');
  const name = disposition.get('name');
  if (name === undefined) throw malformed('a part has no Content-Disposition header with a name');
  const file = fileName(disposition);
  const type = /\r\ncontent-type:([^\r]*)/i.exec(headers)?.[1].trim() ?? 'text/plain';
  form.append(unescapeName(name), file === undefined ? utf8.decode(content) : new File([content], file, { type }));
}

/**
 * Parses a whole body. Throws a TypeError if it is malformed or truncated.
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {string} contentType
 * @returns {FormData}
 */
export function parseMultipart(bytes, contentType) {
  const boundary = parameters(contentType).get('boundary');
  if (!boundary) throw malformed('the Content-Type header has no boundary');
  const form = new FormData();
  // Some clients encode an empty form as an empty body.
  if (bytes.length === 0) return form;

  const search = searcher(bytes);
  /** @type {(text: string, from: number) => number} */
  const after = (text, from) => {
    const index = search(text, from);
    if (index < 0) throw malformed('it ends before its closing boundary');
    return index + text.length;
  };
  const delimiter = `\r\n--${boundary}`;
  let at = after(`--${boundary}`, 0);
  while (singleByte.decode(bytes.subarray(at, at + 2)) !== '--') {
    const contentStart = after('\r\n\r\n', at);
    const headers = utf8.decode(bytes.subarray(at, contentStart));
    if (!/^[ \t]*\r\n/.test(headers)) throw malformed('its boundary occurs inside a part');
    if (headers.includes(delimiter)) throw malformed('a part has no empty line after its headers');
    // A part without content may share its empty line with the next delimiter.
    at = after(delimiter, contentStart - 2);
    appendPart(form, headers, bytes.subarray(contentStart, at - delimiter.length));
  }
  return form;
}

/**
 * Encodes a form.
 * @param {FormData} form
 * @returns {[Blob, string]} the body and its Content-Type
 */
export function encodeMultipart(form) {
  const boundary = `----numax-${crypto.randomUUID()}`;
  /** @param {string} text */
  const withCrlf = (text) => text.replace(/\r\n?|\n/g, '\r\n');
  /** @param {string} name */
  const quoted = (name) => `"${name.replace(/[\r\n"]/g, (character) => encodeURIComponent(character))}"`;
  const parts = [...form].flatMap(([name, value]) => {
    const head = `--${boundary}\r\nContent-Disposition: form-data; name=${quoted(withCrlf(name))}`;
    if (typeof value === 'string') return [`${head}\r\n\r\n${withCrlf(value)}\r\n`];
    return [`${head}; filename=${quoted(value.name)}\r\nContent-Type: ${value.type || 'application/octet-stream'}\r\n\r\n`, value, '\r\n'];
  });
  return [new Blob([...parts, `--${boundary}--\r\n`]), `multipart/form-data; boundary=${boundary}`];
}
