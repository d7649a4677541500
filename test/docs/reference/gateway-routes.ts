import { globSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { errorSchema, type Operation } from '../../../core/gateway-client/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { GATEWAY as STATE } from '../../../core/operations/gateway.ts';
import { ARTIFACTS } from '../../../core/operations/updates.ts';
import { snapshotRecordSchema } from '../../../gateway/admin/index.ts';
import { AFTER_HEADER, VERSION_HEADER } from '../../../gateway/api/sessions.ts';
import type { Api, Route } from './api.ts';

/** Response schemas for operations that define none, mostly because their type is in gateway/, which core/ cannot import. */
const RESPONSES = new Map<Operation, z.ZodType>([
  [STATE.metrics, z.string()],
  [ARTIFACTS.chunk, z.unknown()],
  [ADMIN.snapshot, snapshotRecordSchema],
]);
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
    access: op.staff ? 'staff' : ACCESS[op.access],
    ...(query && { query }),
    ...(headers && { headers }),
    ...(body && {
      body: body.safeParse(Buffer.of()).data instanceof Buffer ? { 'application/octet-stream': z.unknown() } : body,
    }),
    ...(status && { status }),
    response: { [responseType]: RESPONSES.get(op) ?? op.response ?? z.object({}) },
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
