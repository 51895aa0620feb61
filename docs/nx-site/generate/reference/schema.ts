// Describes JSON Schemas, for the policy and REST references.

import { code, prose, table } from '../markdown.ts';

export interface Schema {
  $ref?: string;
  type?: string | string[];
  description?: string;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  required?: string[];
  items?: Schema;
  oneOf?: Schema[];
  allOf?: Schema[];
  enum?: unknown[];
  const?: unknown;
  maximum?: number;
}

/** Names a type in a few words. A named schema links to its heading on the page `definitions`. */
export function typeName(schema: Schema, definitions: string = ''): string {
  const inner = (part: Schema): string => typeName(part, definitions);
  const name = schema.$ref?.split('/').at(-1);
  const values = 'const' in schema ? [schema.const] : schema.enum;
  if (name) return `[${name}](${definitions}#${name.toLowerCase()})`;
  if (values) return values.map((value) => code(JSON.stringify(value))).join(' or ');
  if (schema.oneOf) return schema.oneOf.map(inner).join(' or ');
  if (schema.allOf) return schema.allOf.map(inner).join(' and ');
  const types = [schema.type ?? 'any'].flat().map((type) => {
    if (type === 'array' && schema.items) return `array of ${inner(schema.items)}`;
    if (type === 'object' && typeof schema.additionalProperties === 'object') return `map of ${inner(schema.additionalProperties)}`;
    return type === 'integer' && schema.maximum ? `integer up to ${schema.maximum}` : type;
  });
  return types.join(' or ');
}

function rows(schema: Schema, prefix: string): string[][] {
  const own = Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const type = typeName(field) + (schema.required?.includes(name) ? ', required' : '');
    const row = [code(prefix + name), type, prose(field.description ?? field.oneOf?.[0].description)];
    return [row, ...rows(field.items ?? field, `${prefix}${name}${field.items ? '[]' : ''}.`)];
  });
  return [...own, ...(schema.oneOf ?? schema.allOf ?? []).flatMap((part) => rows(part, prefix))];
}

/** A table of an object's fields. Nested fields have dotted names. */
export function fields(schema: Schema): string {
  return table(['Name', 'Type', 'Description'], rows(schema, ''));
}
