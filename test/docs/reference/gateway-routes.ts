import { globSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { errorSchema, type Operation } from '../../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { HUB } from '../../../core/operations/hub.ts';
import { snapshotRecordSchema } from '../../../gateway/admin/index.ts';
import { AFTER_HEADER, VERSION_HEADER } from '../../../gateway/api/sessions.ts';
import type { Api, Content, Route } from './api.ts';

const BYTES = { 'application/octet-stream': z.string().meta({ format: 'binary' }) };
const EMPTY = z.strictObject({}).meta({ id: 'Empty' });

/** The response of an operation that declares no schema. */
function untypedResponse(op: Operation): Content {
  if (op === HUB.receive) return BYTES;
  if (op.responseType === undefined) return EMPTY;
  // The schema of these lines is in gateway/, which core/ cannot import.
  if (op === ADMIN.snapshot) return { [op.responseType]: snapshotRecordSchema };
  const isText = /^text\/|json$/.test(op.responseType);
  return { [op.responseType]: isText ? z.string() : BYTES['application/octet-stream'] };
}

const ACCESS = {
  public: 'public',
  device: 'reader, device',
  reader: 'reader',
  operator: 'operator',
  admin: 'operator',
} as const;

function routeOf(op: Operation): [string, Route] {
  const { summary, query, headers, body, status, responseType = 'application/json' } = op;
  const route: Route = {
    summary,
    access: op.staff ? 'staff' : op.prefixed && op.access === 'operator' ? 'operator, prefix' : ACCESS[op.access],
    ...(query && { query }),
    ...(headers && { headers }),
    ...(body && {
      body: body.safeParse(Buffer.of()).data instanceof Buffer ? BYTES : body,
    }),
    ...(status && { status }),
    response: op.response ? { [responseType]: op.response } : untypedResponse(op),
  };
  return [op.name.replace(/:(\w+)/g, '{$1}'), route];
}

const FOLDER = join(import.meta.dirname, '../../../core/operations');
const isOperation = (value: unknown): value is Operation =>
  ['method', 'path', 'summary', 'isIdempotent'].every((key) => key in Object(value));
const modules: object[] = await Promise.all(
  globSync('**/*.ts', { cwd: FOLDER })
    .filter((file) => file !== 'index.ts')
    .sort()
    .map((file) => import(join(FOLDER, file))),
);

/** The operations of every area that a file in core/operations exports, by path. */
export const GATEWAY_OPERATIONS: readonly Operation[] = modules
  .flatMap(Object.values)
  .flatMap((area) => (area?.constructor === Object ? Object.values(area).filter(isOperation) : []))
  .sort((one, other) => (one.path < other.path ? -1 : Number(one.path > other.path)));

export const GATEWAY: Api = {
  port: 8181,
  description: `For read-your-writes and monotonic reads across gateways, send the \`${VERSION_HEADER}\` response header back as \`${AFTER_HEADER}\`; a gateway that cannot catch up responds with 503.`,
  error: errorSchema,
  routes: Object.fromEntries(GATEWAY_OPERATIONS.map(routeOf)),
};
