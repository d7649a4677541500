import { z } from 'zod';
import { errorSchema, type Operation } from '../../../core/gateway-client/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { COORDINATION } from '../../../core/operations/coordination.ts';
import { FLEET } from '../../../core/operations/desired-state.ts';
import { GATEWAY as STATE } from '../../../core/operations/gateway.ts';
import { OPERATIONS } from '../../../core/operations/index.ts';
import { ARTIFACTS, ROLLOUTS, type RolloutView } from '../../../core/operations/updates.ts';
import { gatewayStatusSchema } from '../../../core/protocol/index.ts';
import { snapshotRecordSchema } from '../../../gateway/admin/index.ts';
import type { Answer } from '../../../gateway/analytics/queries/answer.ts';
import { AFTER_HEADER, VERSION_HEADER } from '../../../gateway/api/sessions.ts';
import type { CopiesReport } from '../../../gateway/devices/artifacts/artifacts.ts';
import { desiredSchema } from '../../../gateway/devices/desired-config/desired.ts';
import type { RolledOut } from '../../../gateway/devices/multi-site/roll-out.ts';
import { type Api, outline, type Route } from './api.ts';

const rollout = outline<RolloutView>({
  id: 'string',
  name: 'string',
  version: 'number',
  failingMax: 'number',
  by: 'string',
  startedAtMs: 'number',
  phase: 'string',
  reason: 'string',
  wave: 'number',
  waves: 'array',
  failures: 'array',
});

/** Response schemas for operations that define none, mostly because their type is in gateway/, which core/ cannot import. */
const RESPONSES = new Map<Operation, z.ZodType>([
  [
    STATE.health,
    gatewayStatusSchema.pick({ id: true, brokerUp: true, storeUp: true, problems: true }).extend({ ok: z.boolean() }),
  ],
  [STATE.metrics, z.string()],
  [
    STATE.query,
    outline<Answer>({
      rows: 'array',
      omitted: 'number',
      atMs: 'number',
      fromMs: 'number',
      relativeError: 'number',
      sources: 'array',
    }),
  ],
  [ARTIFACTS.chunk, z.unknown()],
  [ARTIFACTS.check, outline<CopiesReport>({ chunks: 'number', copiesMin: 'number', gateways: 'array' })],
  [ROLLOUTS.list, z.array(rollout)],
  [ROLLOUTS.start, rollout],
  [ROLLOUTS.halt, rollout],
  [ROLLOUTS.resume, rollout],
  [FLEET.change, outline<RolledOut>({ id: 'string', devices: 'array', pendingSites: 'array' })],
  [FLEET.desired, desiredSchema],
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

export const GATEWAY_OPERATIONS: readonly Operation[] = [
  ...OPERATIONS,
  ...Object.values(COORDINATION),
  ...Object.values(ADMIN),
];

export const GATEWAY: Api = {
  port: 8181,
  description: `For read-your-writes and monotonic reads across gateways, send the \`${VERSION_HEADER}\` response header back as \`${AFTER_HEADER}\`; a gateway that cannot catch up responds with 503.`,
  error: errorSchema,
  routes: Object.fromEntries(GATEWAY_OPERATIONS.map(routeOf)),
};
