// The JavaScript engine of a component (StarlingMonkey, made for our WIT by ComponentizeJS), and its memory once a module's
// top level has run there.
//
// ComponentizeJS makes an engine for each module, and has it compiled well to run the top level once: half a minute. Here
// one engine has everything that numax offers and is made once, and Node runs the top level.

import { existsSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pid } from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { WASI } from 'node:wasi';
import { tuned } from './bindings.mjs';

/** What of the engine is kept: all but the fetch event, which answers one request per instance. The SDK has its own way. */
const FEATURES = ['stdio', 'random', 'clocks', 'http'];

/** Seconds that a top level may run: a loop without end must not hold up `numax dev` for ever. */
const LIMIT = 60;

/** Compiled engines by their folders. */
const compiled = {};

/** Makes the engine for the world `guest` of the folder `wit`, in `dir`: its code, what binds exports, what it is told. */
async function make(dir, wit) {
  const lib = new URL('../lib/', import.meta.resolve('@bytecodealliance/componentize-js'));
  const { splicer } = await import(new URL('spidermonkey-embedding-splicer.js', lib));
  const plain = readFileSync(new URL('starlingmonkey_embedding.wasm', lib));
  const { wasm, jsBindings, exports, imports } = splicer.spliceBindings(plain, FEATURES, undefined, wit, 'guest', false);
  const env = { DEBUG: '', SOURCE_NAME: 'module', FEATURE_CLOCKS: '1', EXPORT_CNT: exports.length, IMPORT_CNT: imports.length };
  for (const [i, [name, f]] of exports.entries()) {
    env[`EXPORT${i}_NAME`] = name;
    env[`EXPORT${i}_ARGS`] = (f.paramptr ? '*' : '') + f.params.join(',');
    env[`EXPORT${i}_RET`] = (f.retptr ? '*' : '') + (f.ret || '');
    env[`EXPORT${i}_RETSIZE`] = f.retsize;
  }
  for (const [i, [, name, count]] of imports.entries()) {
    env[`IMPORT${i}_NAME`] = name;
    env[`IMPORT${i}_ARGCNT`] = count;
  }
  // Another build may be at it, too: whoever is done first has made it.
  const own = `${dir}.${pid}`;
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'engine.wasm'), wasm);
  writeFileSync(join(own, 'initializer.js'), tuned(jsBindings));
  writeFileSync(join(own, 'env.json'), JSON.stringify(env));
  if (existsSync(dir)) rmSync(own, { recursive: true });
  else renameSync(own, dir);
}

/** The engine in `dir`, made if it is not there. `exports` are the functions that it binds, by the names of their objects. */
export async function engine(dir, wit) {
  if (!existsSync(dir)) await make(dir, wit);
  const env = JSON.parse(readFileSync(join(dir, 'env.json'), 'utf8'));
  const exports = {};
  for (let i = 0; i < env.EXPORT_CNT; i++) {
    const [, object, name] = /^export_(\w+?)(?:_\d+)*\$(\w+)$/.exec(env[`EXPORT${i}_NAME`]);
    (exports[object] ??= []).push(name);
  }
  return { dir, env, exports };
}

/** The memory of the engine after it has run `work`/`bundle`, and what it printed. An exception comes with the lines of the sources. */
export async function run({ dir, env }, work, bundle) {
  // Nearly all of the code runs once: to compile it better takes longer than it saves.
  for (const flag of ['--no-wasm-tier-up', '--no-wasm-dynamic-tiering']) setFlagsFromString(flag);
  // With these calls, which its WASI makes, Node 20 ends in a segmentation fault after a few builds.
  setFlagsFromString('--no-turbo-fast-api-calls');
  const code = (compiled[dir] ??= await WebAssembly.compile(readFileSync(join(dir, 'engine.wasm'))));
  const [input, output] = [join(work, 'input.txt'), join(work, 'output.txt')];
  writeFileSync(input, `--initializer-script-path /engine/initializer.js --strip-path-prefix / /${bundle}`);
  const [stdin, said] = [openSync(input), openSync(output, 'w')];
  const texts = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, String(value)]));
  const wasi = new WASI({
    version: 'preview1', env: texts, preopens: { '/': work, '/engine': dir }, stdin, stdout: said, stderr: said,
  });
  const imports = {};
  for (const { module, name } of WebAssembly.Module.imports(code)) {
    (imports[module] ??= {})[name] = () => {
      throw new Error(`${module} cannot be used while a module is built (${name})`);
    };
  }
  Object.assign(imports.wasi_snapshot_preview1, wasi.wasiImport);
  const instance = await WebAssembly.instantiate(code, imports);
  try {
    wasi.initialize(instance);
    runInNewContext('start()', { start: instance.exports['componentize.wizer'] }, { timeout: LIMIT * 1000 });
    if (instance.exports.check_init() === 0) {
      return { memory: new Uint8Array(instance.exports.memory.buffer), printed: readFileSync(output, 'utf8') };
    }
    throw new Error('the engine does not find what the module exports');
  } catch (e) {
    if (e.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw new Error(`the module's top level did not finish within ${LIMIT} s`);
    throw new Error(readFileSync(output, 'utf8') || e.message);
  } finally {
    // Input, output and the two folders, by their numbers in the engine.
    for (const fd of [0, 1, 3, 4]) wasi.wasiImport.fd_close(fd);
  }
}
