// The policy keys, from `numax policy schema`.

import { blocks, code, prose, table } from '../markdown.ts';
import { numax, read, type Page } from '../project.ts';
import { fields, typeName, type Schema } from './schema.ts';

/** docs/guides/legacy.md describes these. */
const OLDER_KEYS = ['db', 'crdt', 'net'];

/** Drops the older keys, and describes keys such as `counters`, which only refer to the type `access`. */
function prepare(name: string, value: Schema): Schema | undefined {
  if (OLDER_KEYS.includes(name)) return undefined;
  return value?.$ref?.endsWith('/access') ? { description: `Keys of \`${name}\` that the module may use`, ...value } : value;
}

export function policyKeys(): Page {
  const schema: { properties: Record<string, Schema> } = JSON.parse(numax(['policy', 'schema']), prepare);
  const keys = Object.entries(schema.properties);
  const values = keys.filter(([, key]) => !key.properties).map(([name, key]) => [code(name), blocks(typeName(key), key.description && `<br>${prose(key.description)}`)]);
  const tables = keys.filter(([, key]) => key.properties);
  return {
    source: 'docs/reference/policy.md',
    markdown: blocks(
      read('docs/nx-site/pages/policy.md'),
      ...tables.map(([name, key]) => blocks(`## \\[${name}]`, `${prose(key.description)}.`, fields(key))),
      '## Top-level keys',
      table(['Name', 'Value'], values),
    ),
  };
}
