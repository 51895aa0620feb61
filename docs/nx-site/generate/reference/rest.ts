// The REST reference, from the OpenAPI document. A test of host/operate/admin compares that document with the routes.

import { parse } from 'yaml';
import { blocks, code, fence, prose, table } from '../markdown.ts';
import { read, type Page } from '../project.ts';
import { fields, typeName, type Schema } from './schema.ts';

interface Body {
  $ref?: string;
  description?: string;
  content?: Record<string, { schema?: Schema }>;
}

interface Operation {
  tags: string[];
  summary: string;
  description?: string;
  parameters?: { name: string; in: string; required?: boolean; description?: string; schema: Schema }[];
  requestBody?: Body;
  responses: Record<string, Body>;
}

interface OpenApi {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, Schema> };
}

const SCHEMAS = 'schemas.md';

function contents(body: Body): string {
  const types = Object.entries(body.content ?? {});
  return types.map(([type, { schema }]) => (schema ? `${typeName(schema, SCHEMAS)} as ${code(type)}` : code(type))).join(', or ');
}

function section(route: string, operation: Operation): string {
  const parameters = (operation.parameters ?? []).map((parameter) => [
    code(parameter.name),
    `${typeName(parameter.schema, SCHEMAS)} in the ${parameter.in}${parameter.required ? ', required' : ''}`,
    prose(parameter.description),
  ]);
  const responses = Object.entries(operation.responses)
    .filter(([, response]) => !response.$ref) // The overview describes the error response that all routes share.
    .map(([status, response]) => [status, contents(response), prose(response.description)]);
  return blocks(
    `## ${prose(operation.summary)}`,
    fence('http', route),
    prose(operation.description),
    table(['Parameter', 'Type', 'Description'], parameters),
    operation.requestBody && `**Request body:** ${contents(operation.requestBody)}. ${prose(operation.requestBody.description)}`,
    table(['Status', 'Body', 'Description'], responses),
  );
}

export function restApi(): Page[] {
  const api: OpenApi = parse(read('docs/api/openapi.yaml'));
  const operations = Object.entries(api.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ route: `${method.toUpperCase()} ${path}`, tag: operation.tags[0], operation })));
  const page = (name: string, ...parts: string[]): Page => ({ source: `docs/reference/rest/${name}.md`, markdown: blocks(...parts) });
  const anchor = (heading: string): string => heading.toLowerCase().replace(/[^\w -]/g, '').replaceAll(' ', '-');

  const index = operations.map(({ route, tag, operation }) => [`[${code(route)}](${tag}.md#${anchor(operation.summary)})`, prose(operation.summary)]);
  const topics = [...Map.groupBy(operations, ({ tag }) => tag)].map(([tag, group]) =>
    page(tag, `# REST: ${tag}`, ...group.map(({ route, operation }) => section(route, operation))));
  const schemas = Object.entries(api.components.schemas).map(([name, schema]) =>
    blocks(`## ${name}`, prose(schema.description), !schema.properties && `Type: ${typeName(schema)}.`, fields(schema)));
  return [
    page('README', read('docs/nx-site/pages/rest.md'), table(['Route', 'Purpose'], index)),
    ...topics,
    page('schemas', '# REST: schemas', ...schemas),
  ];
}
