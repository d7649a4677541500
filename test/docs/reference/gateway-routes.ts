import { z } from 'zod';
import { pageSchema as deadLetterPage } from '../../../cli/commands/dead-letter/dead-letters.ts';
import { manifestSchema, releaseSchema } from '../../../core/device/artifacts/manifest.ts';
import { siteDescriptionSchema } from '../../../core/local-mesh/index.ts';
import * as alerts from '../../../core/protocol/alert-rules.ts';
import {
  clockStatusSchema,
  deliveryGapSchema,
  deviceLabelSchema,
  deviceLabelsSchema,
  deviceRejectionsSchema,
  gatewayStatusSchema,
  shardsViewSchema,
  timeTargetSchema,
  traceRequestSchema,
  traceViewSchema,
} from '../../../core/protocol/index.ts';
import { shadowDocumentSchema, requestSchema as shadowRequest } from '../../../core/protocol/shadow/document.ts';
import { storeCountSchema, storeProbesSchema } from '../../../core/store-client/index.ts';
import * as admin from '../../../gateway/admin/index.ts';
import type { Answer } from '../../../gateway/analytics/queries/answer.ts';
import { authorSchema, builtInUserSchema } from '../../../gateway/api/admin.ts';
import { historyQuerySchema } from '../../../gateway/api/alerts.ts';
import { lackingSchema } from '../../../gateway/api/artifacts.ts';
import * as requests from '../../../gateway/api/coordination/requests.ts';
import { choiceSchema, pageSchema } from '../../../gateway/api/dead-letters.ts';
import { decodeRequestSchema } from '../../../gateway/api/decode.ts';
import { callRequestSchema, deviceKindSchema, labelsQuerySchema } from '../../../gateway/api/devices.ts';
import { changesSchema } from '../../../gateway/api/fleet.ts';
import { gapChoiceSchema } from '../../../gateway/api/gaps.ts';
import { querySchema } from '../../../gateway/api/query.ts';
import { requestSchema as rolloutRequest } from '../../../gateway/api/rollouts.ts';
import { AFTER_HEADER, VERSION_HEADER } from '../../../gateway/api/sessions.ts';
import { settlementSchema } from '../../../gateway/api/shadows.ts';
import { weightSchema } from '../../../gateway/api/shards.ts';
import { probeQuerySchema } from '../../../gateway/api/store.ts';
import * as wire from '../../../gateway/cluster/coordination/drivers/http/wire.ts';
import { transactionSchema } from '../../../gateway/cluster/coordination/state/commands.ts';
import type { CopiesReport } from '../../../gateway/devices/artifacts/artifacts.ts';
import { desiredSchema } from '../../../gateway/devices/desired-config/desired.ts';
import type { RolledOut } from '../../../gateway/devices/multi-site/roll-out.ts';
import type { DeviceEntry } from '../../../gateway/devices/registry/index.ts';
import type { RolloutView } from '../../../gateway/devices/rollouts/rollouts.ts';
import { jobsViewSchema } from '../../../gateway/jobs/scheduler/view.ts';
import type { ReplayResult } from '../../../gateway/pipeline/dead-letters/replay.ts';
import { type Api, METRICS_ROUTE, outline } from './api.ts';

const object = z.object({});
const binary = { 'application/octet-stream': z.unknown() };
const device = outline<DeviceEntry>({
  site: 'string',
  device: 'string',
  availability: 'string',
  meta: 'object',
  lastSeenMs: 'number',
  metrics: 'object',
  input: 'string',
  units: 'object',
  labels: 'object',
  roles: 'object',
  issues: 'array',
});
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
const headers = z.object({
  [wire.REQUEST_HEADER]: z.string().optional().describe('Idempotency key, as `client/sequence`.'),
  [wire.REPEATED_HEADER]: z.boolean().optional().describe('Set on a retry. Drivers that cannot deduplicate reject it.'),
  [wire.TIMEOUT_HEADER]: z.int().min(1).optional().describe('Server-side timeout.'),
});
const transaction = { headers, body: transactionSchema, response: wire.transactionAnswerSchema };

export const GATEWAY: Api = {
  port: 8181,
  description: `Most routes beyond status, metrics and devices need \`agreement\` in the configuration. For read-your-writes and monotonic reads across gateways, send the \`${VERSION_HEADER}\` response header back as \`${AFTER_HEADER}\`; a gateway that cannot catch up responds with 503.`,
  error: wire.errorSchema,
  routes: {
    'GET /health': {
      summary:
        'Liveness. `ok` is false while the broker or the store is unreachable. With `problems`, such as a full disk, the status code is also 503.',
      access: 'public',
      response: gatewayStatusSchema
        .pick({ id: true, brokerUp: true, storeUp: true, problems: true })
        .extend({ ok: z.boolean() }),
    },
    'GET /status': {
      summary: 'Delivery accounting, buffer, stores and cluster status.',
      response: gatewayStatusSchema,
    },
    'GET /metrics': METRICS_ROUTE,
    'GET /devices': {
      summary:
        'List devices with their latest values: the first 1,000, unless `all=true`, which also adds `tsMs` where known.',
      query: z.object({ all: z.boolean().optional() }),
      response: z.array(device),
    },
    'GET /devices/{site}/{device}': { summary: 'Get one device.', response: device },
    'GET /devices/{site}/{device}/shadow': { summary: 'Get a device shadow.', response: shadowDocumentSchema },
    'POST /devices/{site}/{device}/shadow': {
      summary: 'Update `state.desired`.',
      body: shadowRequest,
      response: shadowDocumentSchema,
    },
    'POST /devices/{site}/{device}/shadow/settle': {
      summary: 'Resolve a conflict.',
      body: settlementSchema,
      response: shadowDocumentSchema,
    },
    'GET /query': {
      summary: 'Query fleet statistics, such as `p95(temperature) by site last 10m`.',
      query: querySchema,
      response: outline<Answer>({
        rows: 'array',
        omitted: 'number',
        atMs: 'number',
        fromMs: 'number',
        relativeError: 'number',
        sources: 'array',
      }),
    },
    'GET /time': { summary: 'Clock synchronization status.', response: clockStatusSchema },
    'POST /time/set': {
      summary: 'Step mesh time. Time master only.',
      body: timeTargetSchema,
      response: clockStatusSchema,
    },
    'GET /shards': { summary: 'Get the shard map.', response: shardsViewSchema },
    'POST /shards/weights/{gateway}': {
      summary: "Set a gateway's share of the shards.",
      body: weightSchema,
      response: weightSchema.extend({ gateway: z.string() }),
    },
    'GET /dead-letters': {
      summary: 'List invalid messages and records that stores rejected, oldest first.',
      query: pageSchema,
      response: deadLetterPage,
    },
    'POST /dead-letters/replay': {
      summary: 'Retry dead letters.',
      body: choiceSchema,
      response: outline<ReplayResult>({ stored: 'number', refused: 'array', withoutStore: 'number' }),
    },
    'POST /dead-letters/discard': {
      summary: 'Delete dead letters.',
      body: choiceSchema,
      response: z.object({ discarded: z.int() }),
    },
    'POST /devices/{site}/{device}': {
      summary: "Add a device, and return its login and its firmware's settings.",
      body: deviceKindSchema,
    },
    'DELETE /devices/{site}/{device}': { summary: "Revoke a device's access and clear its live state." },
    'POST /devices/{site}/{device}/rotate': {
      summary: 'Issue a new password and revoke the earlier ones.',
      body: deviceKindSchema,
    },
    'POST /devices/{site}/{device}/call': { summary: 'Call a method and return its result.', body: callRequestSchema },
    'POST /devices/{site}/{device}/label': {
      summary: "Set a device's label or location. An empty text removes it.",
      body: deviceLabelSchema,
    },
    'GET /device-labels': {
      summary: 'Labels and locations of all devices.',
      query: labelsQuerySchema,
      response: deviceLabelsSchema,
    },
    'POST /decode': { summary: 'Show how a message would be decoded.', access: 'reader', body: decodeRequestSchema },
    'GET /devices/{site}/{device}/rejections': {
      summary: "List a device's recent refused logins and rejected messages, from all brokers and gateways.",
      response: deviceRejectionsSchema,
    },
    'POST /devices/{site}/{device}/trace': {
      summary: "Start or renew a trace of a device's next messages, and return all that it has seen. Readers may too.",
      body: traceRequestSchema,
      response: traceViewSchema,
    },
    'GET /gaps': { summary: 'List losses of readings.', response: z.object({ gaps: z.array(deliveryGapSchema) }) },
    'POST /gaps/acknowledge': {
      summary: 'Acknowledge losses on this gateway. `all` also counts missing sequence numbers as dropped.',
      body: gapChoiceSchema,
      response: z.object({ acknowledged: z.array(z.string()) }),
    },
    'GET /jobs': { summary: 'List scheduled jobs with their last and next runs.', response: jobsViewSchema },
    'POST /jobs/{name}/run': {
      summary: 'Start a job without waiting for it. Leader only.',
      status: 202,
      response: z.object({ startedAtMs: z.number() }),
    },
    'GET /artifacts': {
      summary: 'List OTA releases.',
      response: z.array(manifestSchema.extend({ publicKey: z.string(), atMs: z.number() })),
    },
    'GET /artifacts/releases/{name}/{version}': {
      summary: 'Get a signed release. `version` is a number or `newest`.',
      access: 'reader, device',
      response: releaseSchema,
    },
    'GET /artifacts/chunks/{chunk}': {
      summary: 'Download a chunk by its hash.',
      access: 'reader, device',
      response: binary,
    },
    'POST /artifacts/lacking': {
      summary: 'Find the chunks that need uploading.',
      body: lackingSchema,
      response: z.object({ chunks: z.array(z.string()) }),
    },
    'PUT /artifacts/chunks/{chunk}': {
      summary: 'Upload a chunk.',
      body: binary,
      response: z.object({ copies: z.int() }),
    },
    'POST /artifacts/releases': {
      summary: 'Publish a release after its chunks.',
      body: releaseSchema,
      response: object,
    },
    'POST /artifacts/releases/{name}/{version}/check': {
      summary: 'Verify every replica of a release.',
      response: outline<CopiesReport>({ chunks: 'number', copiesMin: 'number', gateways: 'array' }),
    },
    'POST /artifacts/releases/{name}/{version}/remove': {
      summary: 'Delete a release that no rollout needs.',
      response: z.object({ name: z.string(), version: z.int() }),
    },
    'GET /alerts': {
      summary: 'Alert rules, pending and firing alerts, and delivery counters.',
      response: alerts.alertsViewSchema,
    },
    'GET /alerts/rules': { summary: 'List alert rules.', response: z.array(alerts.alertRuleSchema) },
    'POST /alerts/rules': {
      summary: 'Add or replace an alert rule.',
      body: alerts.alertRuleRequestSchema,
      response: alerts.alertRuleSchema,
    },
    'DELETE /alerts/rules/{name}': { summary: 'Remove an alert rule.', response: z.object({}) },
    'POST /alerts/rules/{name}/silence': {
      summary: "Pause a rule's notifications.",
      body: alerts.alertSilenceRequestSchema,
      response: alerts.alertRuleSchema,
    },
    'DELETE /alerts/rules/{name}/silence': { summary: "End a rule's silences.", response: alerts.alertRuleSchema },
    'POST /alerts/rules/{name}/test': { summary: 'Send a test notification.', response: alerts.alertTestResultSchema },
    'GET /alerts/history': {
      summary: 'Recent firings and recoveries, newest first.',
      query: historyQuerySchema,
      response: z.array(alerts.alertEventSchema),
    },
    'GET /rollouts': { summary: 'List OTA rollouts.', response: z.array(rollout) },
    'POST /rollouts': { summary: 'Start a staged rollout.', body: rolloutRequest, response: rollout },
    'POST /rollouts/{id}/halt': { summary: 'Halt a rollout.', response: rollout },
    'POST /rollouts/{id}/resume': { summary: 'Resume a halted rollout.', response: rollout },
    'POST /v1/fleet/changes': {
      summary: 'Change desired settings atomically across devices and sites. `null` deletes a setting.',
      body: changesSchema,
      response: outline<RolledOut>({ id: 'string', devices: 'array', pendingSites: 'array' }),
    },
    'GET /v1/fleet/desired/{site}/{device}': { summary: 'Get committed desired settings.', response: desiredSchema },
    'GET /v1/fleet/status': { summary: 'Status of the sites and their transactions.', response: object },
    'GET /v1/coordination/status': { summary: 'Leader, term and members.', response: wire.statusAnswerSchema },
    'GET /v1/coordination/range': {
      summary: 'Read the KV store by `key`, by `prefix`, or by `from` and `to`.',
      query: requests.readQuery,
      response: wire.rangeAnswerSchema,
    },
    'GET /v1/coordination/watch': {
      summary: 'Stream changes to a key range, one JSON object per line.',
      query: requests.watchQuery,
      response: { 'application/x-ndjson': wire.watchLineSchema },
    },
    'POST /v1/coordination/transaction': {
      summary: 'Compare, then put, delete or get keys atomically.',
      ...transaction,
    },
    'POST /v1/coordination/compact': {
      summary: 'Discard history before a revision.',
      headers,
      body: requests.compactBody,
      response: object,
    },
    'POST /v1/coordination/leases': {
      summary: 'Grant a lease.',
      headers,
      body: requests.leaseBody,
      response: wire.leaseSchema,
    },
    'POST /v1/coordination/leases/{id}/keepalive': { summary: 'Renew a lease.', headers, response: wire.leaseSchema },
    'DELETE /v1/coordination/leases/{id}': {
      summary: 'Revoke a lease and delete its keys.',
      headers,
      response: object,
    },
    'GET /v1/coordination/ledger': { summary: 'Export the audit log.', response: { 'application/x-ndjson': object } },
    'POST /v1/coordination/ledger': { summary: 'Append a signed entry to the audit log.', ...transaction },
    'POST /v1/coordination/members': {
      summary: 'Add or remove cluster members.',
      body: requests.membersBody,
      response: wire.membersAnswerSchema,
    },
    'POST /v1/coordination/members/transfer': {
      summary: 'Transfer leadership.',
      body: requests.transferBody,
      response: object,
    },
    'GET /v1/store/count': {
      summary: "The store's own count of readings, for `lattice status`.",
      response: storeCountSchema,
    },
    'GET /v1/store/probes': {
      summary: "A device's recent probes in the store, for `lattice doctor`.",
      query: probeQuerySchema,
      response: storeProbesSchema,
    },
    'GET /v1/admin/site': { summary: "The site's addresses, for `lattice login`.", response: siteDescriptionSchema },
    'GET /v1/admin/keys': {
      summary: 'The public keys of artifacts and the audit log.',
      response: admin.publicKeysSchema,
    },
    'GET /v1/admin/key': {
      summary: "The ids of the site's keys, and the key behind each device's last login.",
      access: 'operator',
      response: admin.keyStatusSchema,
    },
    'POST /v1/admin/key/rotate': {
      summary: 'Replace the site key. The parts then restart.',
      body: admin.rotateRequestSchema,
      response: admin.keySummarySchema,
    },
    'POST /v1/admin/key/end-grace': {
      summary: 'Refuse the device passwords of all previous site keys.',
      response: admin.keySummarySchema,
    },
    'POST /v1/admin/authors': {
      summary: "Enroll the user's audit log key.",
      body: authorSchema,
      response: z.object({ name: z.string() }),
    },
    'POST /v1/admin/device-passwords': {
      summary: "Derive a device's password.",
      body: admin.passwordRequestSchema,
      response: z.object({ password: z.string() }),
    },
    'POST /v1/admin/device-certificates': {
      summary: "Sign a device's client certificate with the site CA.",
      body: admin.certificateRequestSchema,
      response: z.object({ cert: z.string() }),
    },
    'POST /v1/admin/signatures': {
      summary: "Sign a release with the site's key.",
      body: admin.unsignedReleaseSchema,
      response: releaseSchema,
    },
    'GET /v1/admin/accounts': {
      summary: 'All account records.',
      access: 'operator',
      response: admin.accountListSchema,
    },
    'POST /v1/admin/accounts': {
      summary: 'Write an account record to the brokers.',
      body: admin.accountChangeSchema,
      response: object,
    },
    'POST /v1/admin/built-in-users': {
      summary: "Update `operator` or `reader` in this node's data folder.",
      body: builtInUserSchema,
      response: object,
    },
    'POST /v1/admin/snapshot': {
      summary: 'A backup without the readings. It contains the site key.',
      response: { 'application/x-ndjson': admin.snapshotRecordSchema },
    },
  },
};
