import { STATUS_CODES } from 'node:http';
import { Validator } from '@seriousme/openapi-schema-validator';
import { z } from 'zod';
import { VERSION } from '../../../core/version.ts';
import type { Api, Content, Route } from './api.ts';
import { Components } from './components.ts';
import { code, page, requireNone, table } from './page.ts';
import { APIS, UPLOAD_ROUTES } from './routes.ts';
import { type Field, fieldsOf, jsonSchemaOf } from './schema.ts';

const INTRO = `Requests use HTTP Basic with a [user account](../accounts.md#users). Operators may also call every reader route; internal
routes serve the mesh's own processes. Missing or wrong credentials get 401, an insufficient role 403, and repeated failed
logins 429 with \`Retry-After\`. Errors are JSON, with an [error code](errors.md) in \`code\` or, from the store, a message in \`error\`.

    curl -u reader http://127.0.0.1:${APIS.gateway.port}/devices

A record that you read can be [written back](../api.md). The tables list query parameters and top-level body fields; \`?\` marks optional ones. The OpenAPI 3.1 files add types, headers
and responses. Addresses are the defaults of \`lattice up\`.`;

const PATH_PARAMETER = /\{(\w+)\}/g;

const accessOf = (name: string, { access }: Route): string =>
  access ?? (name.startsWith('GET') ? 'reader' : 'operator');
const mediaOf = (content: Content = {}): [string, z.ZodType][] =>
  content instanceof z.ZodType ? [['application/json', content]] : Object.entries(content);
const topFields = (schema: z.ZodType | undefined): Field[] =>
  fieldsOf(schema && jsonSchemaOf(schema)).filter(({ path }) => !path.includes('.'));

/** `served` holds a `part METHOD /path/:param` line for each route of a running mesh. */
export function httpPage(served: readonly string[]): string {
  const described = Object.entries(APIS).flatMap(([part, { routes }]) =>
    Object.keys(routes)
      .filter((name) => routes[name]?.summary)
      .map((name) => `${part} ${name.replace(PATH_PARAMETER, ':param')}`),
  );
  requireNone(
    'Routes without a description',
    served.filter((route) => !described.includes(route)),
  );
  requireNone(
    'Described routes that are not served',
    // The mesh that lists its routes runs without the demo.
    described.filter((route) => !served.includes(route) && !route.includes(' /api/demo/')),
  );
  const names = (schema: z.ZodType | undefined): string =>
    [...new Set(topFields(schema).map(({ path, isRequired }) => code(isRequired ? path : `${path}?`)))].join(', ');
  const sections = Object.entries(APIS).flatMap(([part, { port, description, routes }]) => [
    `## ${part}`,
    `\`http://127.0.0.1:${port}\` · [OpenAPI](openapi/${part}.json)`,
    description,
    table(
      ['Route', 'Access', 'Purpose', 'Query', 'Body'],
      Object.entries(routes).map(([name, route]) => {
        const body = mediaOf(route.body).map(([type, schema]) => names(schema) || type);
        return [code(name), accessOf(name, route), route.summary, names(route.query), body.join(' or ')];
      }),
    ),
  ]);
  const uploads = [
    '## MQTT port',
    'Served once the site has a device that [sends HTTP requests](../http.md).',
    table(
      ['Route', 'Access', 'Purpose'],
      UPLOAD_ROUTES.map(([name, ...rest]) => [code(name), ...rest]),
    ),
  ];
  return page('HTTP API reference', INTRO, ...sections, ...uploads);
}

/** Builds each part's OpenAPI file, and validates it against the OpenAPI specification's schema. */
export async function openApiFiles(): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const [part, api] of Object.entries(APIS)) {
    const text = `${JSON.stringify(openApiOf(part, api), null, 2)}\n`;
    const { valid, errors } = await new Validator().validate(JSON.parse(text));
    if (!valid) throw new Error(`Invalid OpenAPI for the ${part}: ${JSON.stringify(errors)}`);
    files[`openapi/${part}.json`] = text;
  }
  return files;
}

export function openApiOf(part: string, { port, description, error, routes }: Api) {
  const components = new Components();
  const failure = { description: 'The request failed.', content: contentOf(error, 'Error', components) };
  const paths: Record<string, object> = {};
  for (const [name, route] of Object.entries(routes)) {
    const [method, path] = name.split(' ') as [string, string];
    paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(name, route, components) };
  }
  return {
    openapi: '3.1.0',
    info: { title: `Lattice ${part} API`, version: VERSION, description },
    servers: [{ url: `http://127.0.0.1:${port}` }],
    paths,
    components: {
      securitySchemes: { basic: { type: 'http', scheme: 'basic' } },
      responses: { error: failure },
      schemas: components.schemas,
    },
  };
}

function operationOf(name: string, route: Route, components: Components): object {
  const { summary, query, headers, body, status = 200, response } = route;
  const path = z.object(Object.fromEntries([...name.matchAll(PATH_PARAMETER)].map(([, key]) => [key, z.string()])));
  const operationId = name.toLowerCase().replace(/\W+(\w?)/g, (_, letter) => letter.toUpperCase());
  const title = operationId.replace(/^./, (letter) => letter.toUpperCase());
  return {
    operationId,
    summary,
    description: `Access: ${accessOf(name, route)}.`,
    security: route.access === 'public' ? [] : [{ basic: [] }],
    parameters: Object.entries({ path, query, header: headers }).flatMap(([place, fields]) =>
      topFields(fields).map(({ path: key, isRequired, schema: { description, ...schema } }) => ({
        name: key,
        in: place,
        required: isRequired,
        description,
        schema,
      })),
    ),
    requestBody: body && { required: true, content: contentOf(body, `${title}Request`, components) },
    responses: {
      [status]: {
        description: STATUS_CODES[status],
        content: response && contentOf(response, `${title}Response`, components),
      },
      default: { $ref: '#/components/responses/error' },
    },
  };
}

/** Text and bytes need no name. */
function contentOf(content: Content, name: string, components: Components): object {
  const described = (schema: z.ZodType): object =>
    schema.type === 'string' ? jsonSchemaOf(schema) : components.refTo(schema, name);
  return Object.fromEntries(mediaOf(content).map(([type, schema]) => [type, { schema: described(schema) }]));
}
