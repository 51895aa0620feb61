// Rewrites the bindings that ComponentizeJS generates. They are written for an engine with a JIT compiler, and this one has none.
//
// The rewritten bindings also free the arguments of a host call when it returns, not when the handler does, and keep a leading
// U+FEFF of a string. They do not drop resources on garbage collection: the SDK drops each one itself.

/** What the rewritten code calls. The engine frees what `$realloc` has given out when an export returns. */
const SUPPORT = `
const SCRATCH_BYTES = 1024;
// A guess that is too small stays allocated until the call returns.
const MAX_GUESSED_BYTES = 128 << 10;
const largeArguments = [];
let heapBuffer, heap, words, scratchStart = 0, scratchNext = 0, scratchEnd = 0, loweredLength = 0;

function viewMemory() {
  heapBuffer = $memory.buffer;
  heap = new Uint8Array(heapBuffer);
  words = new Uint32Array(heapBuffer);
  dv = new DataView(heapBuffer);
}

function allocate(size) {
  const pointer = $realloc(0, 0, 8, size);
  if ($memory.buffer !== heapBuffer) viewMemory();
  return pointer;
}

function enterExport() {
  largeArguments.length = 0;
  scratchStart = scratchNext = allocate(SCRATCH_BYTES);
  scratchEnd = scratchStart + SCRATCH_BYTES;
}

function allocateArgument(size) {
  let pointer = scratchNext;
  if (pointer + size <= scratchEnd) scratchNext += (size + 7) & ~7;
  else largeArguments.push(pointer = allocate(size));
  return pointer;
}

function leaveImport() {
  scratchNext = scratchStart;
  while (largeArguments.length > 0) $dealloc(largeArguments.pop());
  if ($memory.buffer !== heapBuffer) viewMemory();
}

function lowerBytes(bytes) {
  if (!(bytes instanceof Uint8Array)) bytes = new Uint8Array(bytes.buffer ?? bytes, bytes.byteOffset, bytes.byteLength);
  const pointer = allocateArgument(loweredLength = bytes.length);
  heap.set(bytes, pointer);
  return pointer;
}

function lowerString(text) {
  if (typeof text !== 'string') throw new TypeError('expected a string, received [' + typeof text + ']');
  // A UTF-16 unit takes up to three bytes.
  const pointer = scratchNext, room = text.length * 3;
  if (pointer + room > scratchEnd) return lowerLongString(text);
  loweredLength = room && TEXT_ENCODER_UTF8.encodeInto(text, new Uint8Array(heapBuffer, pointer, room)).written;
  scratchNext += (loweredLength + 7) & ~7;
  return pointer;
}

// Most text is nearly all ASCII. It is encoded in place, which saves a pass to measure it, a buffer and a copy.
function lowerLongString(text) {
  const room = text.length + (text.length >>> 3);
  if (room > MAX_GUESSED_BYTES) return lowerBytes(TEXT_ENCODER_UTF8.encode(text));
  const pointer = allocateArgument(room);
  const { read, written } = TEXT_ENCODER_UTF8.encodeInto(text, new Uint8Array(heapBuffer, pointer, room));
  if (read < text.length) return lowerBytes(TEXT_ENCODER_UTF8.encode(text));
  loweredLength = written;
  return pointer;
}

// The end of every body is such an error, so it captures no stack.
class ComponentError {
  constructor(payload) {
    this.payload = payload;
  }
  toString() {
    return 'the host returned the error ' + (this.payload?.tag ?? this.payload);
  }
}

viewMemory();

// The bindings have a realm of their own. Its promises and iterators are set up on first use, which belongs before the snapshot.
(async ([first]) => await first)([0]);
`;

/**
 * The one-call handler, which every small request passes. Unlike the generated function, it takes strings for the headers and
 * the body of a response. The engine frees the arguments when it returns.
 *
 * The component calls this twice for each request (see two_steps.rs in the builder). The engine runs all promise jobs in between.
 */
const RESPOND = `
const SETTLED = Promise.resolve();
let started;

function $1(method, methodLength, url, urlLength, head, headLength, body, bodyLength, handle, result) {
  enterExport();
  if (started) {
    const response = started.finish();
    started = undefined;
    if (response.then) return response.then((late) => storeResponse(late, handle, result >>> 2));
    storeResponse(response, handle, result >>> 2);
  } else {
    started = $2(
      TEXT_DECODER_UTF8.decode(new Uint8Array(heapBuffer, method, methodLength)),
      TEXT_DECODER_UTF8.decode(new Uint8Array(heapBuffer, url, urlLength)),
      heap.slice(head, head + headLength),
      bodyLength === 0 ? '' : heap.slice(body, body + bodyLength),
      { handle },
    );
  }
  return SETTLED;
}

function storeResponse(response, handle, index) {
  words[index] = response ? 1 : 0;
  if (!response) return;
  words[index + 1] = response.status;
  words[index + 2] = lowerString(response.headers);
  words[index + 3] = loweredLength;
  words[index + 4] = typeof response.body === 'string' ? lowerString(response.body) : lowerBytes(response.body);
  words[index + 5] = loweredLength;
  words[index + 6] = handle;
}`;

/** @typedef {[RegExp, string][]} Rules */

/** @type {Rules} */
const EVERYWHERE = [
  [/^ *_debugLog\([^]*?\);\n/gm, ''],
  [/^const finalizationRegistry_[^]*?^\}\);\n/gm, ''],
  [/^ *finalizationRegistry_.*\n/gm, ''],
  [/Object\.defineProperty\((\w+), symbolRscHandle, \{ writable: true, value: (\w+)\}\)/g, '$1[symbolRscHandle] = $2'],
  [/\[symbolRscHandle\]/g, '.handle'],
  [/^class ComponentError [^]*?^\}\n/gm, ''],
  [/new TextDecoder\(\)/g, "new TextDecoder('utf-8', { ignoreBOM: true })"],
];

/** @type {Rules} */
const IMPORTS = [
  // Each method makes a closure and calls it.
  [/\([\w, ]*\) \{\s*function helper\(arg0(?:, )?([\w, ]*)\) \{([^]*?)\}\s*return helper\(.*\);/g, '($1) {\nconst arg0 = this;$2'],
  [
    /var encodeRes = _utf8AllocateAndEncode\((\w+), .*\s*var (\w+) ?= encodeRes.ptr;\s*var (\w+) = encodeRes.len;/g,
    'var $2 = lowerString($1), $3 = loweredLength;',
  ],
  [/var (len\d+) = Array.isArray\((\w+)\).*\s*var (\w+) = \$realloc\(0, 0, 1, [^]*?\.set\(valData\d+\);\s*\}/g, 'var $3 = lowerBytes($2), $1 = loweredLength;'],
  [/\$realloc\(0, 0, \d+, /g, 'allocateArgument('],
  [/^ *(?:ret = )?\$import_.*;$/gm, '$& leaveImport();'],
  [/dataView\(\$memory\)/g, 'dv'],
  [/new Uint8Array\(\$memory\.buffer\.slice\((.*)\)\)/g, 'heap.slice($1)'],
  [/\$memory\.buffer/g, 'heapBuffer'],
  // Indexing costs less than a call of DataView. The canonical ABI aligns every word.
  [/dv\.getUint8\((\w+ \+ \d+), true\)/g, 'heap[$1]'],
  [/dv\.getUint32\((\w+ \+ \d+), true\)/g, 'words[($1) >>> 2]'],
  [/dv\.setUint32\((\w+ \+ \d+), (\w+), true\)/g, 'words[($1) >>> 2] = $2'],
  [/BigInt\.asUintN\(64, BigInt\(dv\.getBigInt64(\([^()]*\))\)\)/g, 'dv.getBigUint64$1'],
  // An array pattern runs an iterator.
  [/var \[(\w+), (\w+)\] = /g, 'var { 0: $1, 1: $2 } = '],
  // A successful call wraps its value, only to unwrap it again.
  [
    /(variant\d+) ?= \{\s*tag: 'ok',\s*val: ([^;]*)\};(\s*\}\s*const retCopy = \1;\s*\$dealloc\(ret\);\s*if \(typeof retCopy)/g,
    'const value = $2; $$dealloc(ret); return value;$3',
  ],
];

/** @type {Rules} */
const EXPORTS = [
  [/async function export_.*\{$/gm, '$& enterExport();'],
  // A synchronous HTTP handler needs no promise job.
  [/ret = await (incomingHandler\w+\(.*\));/g, 'ret = $1; if (ret) await ret;'],
  [/new Uint8Array\(\$memory\.buffer\.slice\((.*)\)\)/g, 'heap.slice($1)'],
  [/^async function (export_requestHandler[\w$]+)\([^]*?await (\w+)\([^]*?^\}/gm, RESPOND],
];

/** @type {(code: string, rules: Rules) => string} */
function rewrite(code, rules) {
  for (const [pattern, replacement] of rules) {
    if (code.search(pattern) < 0) throw new Error(`the bindings of ComponentizeJS no longer contain ${pattern}; update bindings.mjs`);
    code = code.replace(pattern, replacement);
  }
  return code;
}

/** @param {string} generated the bindings: helpers, then imports, then exports */
export function tuned(generated) {
  const code = rewrite(generated, EVERYWHERE);
  const exports = code.indexOf('async function export_');
  const body = `${rewrite(code.slice(0, exports), IMPORTS)}${rewrite(code.slice(exports), EXPORTS)}\n${SUPPORT}`;
  // The interpreter looks a global up by name on each use, and a variable of a function by its index.
  const entryPoints = ['bindExports', ...(body.match(/(?<=function )export_[\w$]+/g) ?? [])];
  return `Object.assign(globalThis, (({ BigInt, Object, Uint8Array }) => {\n${body}\nreturn { ${entryPoints.join(', ')} };\n})(contentGlobal));\n`;
}
