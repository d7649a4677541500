import { z } from 'zod';
import {
  changesRequestSchema,
  scanRequestSchema,
  storeDamageSchema,
  watchRequestSchema,
} from '../../../core/clients/store-client/index.ts';
import { rollupRequestSchema } from '../../../core/clients/store-client/rollups.ts';
import { eraseRequestSchema, moveStepRequestSchema } from '../../../core/history/index.ts';
import type { MetricAlerts } from '../../../core/operations/alerts.ts';
import { REPORTS } from '../../../core/operations/reports.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { USERS } from '../../../core/operations/users.ts';
import { FENCE_HEADER } from '../../../core/protocol/shards/fence.ts';
import { codeForm, endBody, inviteForm, inviteQuery, ownBody } from '../../../dashboards/console/http/account.ts';
import { boardsQuery, wallQuery } from '../../../dashboards/console/http/boards.ts';
import { faultBody } from '../../../dashboards/console/http/faults.ts';
import { consumptionQuery, historyQuery, metricQuery } from '../../../dashboards/console/http/history.ts';
import { devicesQuery, loginForm, streamQuery } from '../../../dashboards/console/http/server.ts';
import { tilesQuery } from '../../../dashboards/console/http/tiles.ts';
import { topicsQuery } from '../../../dashboards/console/http/topics.ts';
import type { Consumption, History } from '../../../dashboards/console/model/history.ts';
import type { ApiFault, ClockOffsets, DeviceList, MeshSnapshot } from '../../../dashboards/console/model/types.ts';
import type { Maintenance } from '../../../store/engine/types.ts';
import * as group from '../../../store/group/requests.ts';
import { type Api, type Content, METRICS_ROUTE, outline, type Route, TEXT } from './api.ts';
import { GATEWAY } from './gateway-routes.ts';

const FORM = 'application/x-www-form-urlencoded';
const forwardQuery = z.object({ gateway: z.string().optional().describe('Default: any reachable gateway.') });
const html = { 'text/html': z.string() };
const db = z.string().describe('Database.');
const rp = z.string().optional().describe('Retention policy.');
const own = z.boolean().optional().describe('Use only this member of a store group.');
const timeUnit = z.enum(['n', 'ns', 'u', 'ms', 's', 'm', 'h']).optional();
const influxQuery = z.object({
  q: z.string().describe('InfluxQL statements.'),
  db: db.optional(),
  rp,
  epoch: timeUnit.describe('Return numeric timestamps in this unit.'),
  chunked: z.boolean().optional().describe('Send a JSON document for each series and chunk of rows.'),
  chunk_size: z.int().optional().describe('Rows per chunk.'),
  pretty: z.boolean().optional().describe('Indent the JSON.'),
  partial: z.boolean().optional().describe('Accept incomplete results while group members are offline.'),
  own,
});
const results = { 'application/json': z.object({ results: z.array(z.object({})) }), 'text/csv': z.string() };
const report = outline<Maintenance>({
  files: 'number',
  chunks: 'number',
  damaged: 'number',
  points: 'number',
  bytes: 'number',
});
const internal = (summary: string, body?: Content): Route => ({ summary, access: 'internal', ...(body && { body }) });

const STORE: Api = {
  port: 8086,
  description:
    'The [InfluxDB 1.x API](https://docs.influxdata.com/influxdb/v1/tools/api/), plus maintenance routes. The parameters `u` and `p`, or `Authorization: Token USER:PASSWORD`, can replace HTTP Basic.',
  error: z.object({ error: z.string(), code: z.string().optional() }),
  routes: {
    'GET /ping': { summary: 'Liveness.', access: 'public', status: 204 },
    'GET /health': {
      summary: 'Version and storage statistics.',
      access: 'public',
      response: z.object({ status: z.literal('pass'), site: z.string(), version: z.string() }),
    },
    'GET /query': {
      summary: 'Run InfluxQL. Statements that write need an operator. Send `Accept: application/csv` for CSV.',
      query: influxQuery,
      response: results,
    },
    'POST /query': {
      summary: 'Run InfluxQL, with parameters in a form or the URL.',
      access: 'reader',
      body: { [FORM]: influxQuery },
      response: results,
    },
    'POST /write': {
      summary: 'Write line protocol. 204 means durable; after a partial write (400), the valid lines are stored.',
      query: z.object({ db, rp, precision: timeUnit.describe('Timestamp unit. Default: nanoseconds.'), own }),
      headers: z.object({ [FENCE_HEADER]: z.string().optional().describe('`scope:token`. A stale token gets 409.') }),
      body: TEXT,
      status: 204,
    },
    'POST /api/v2/write': {
      summary: 'The same as `/write`, for InfluxDB 2 clients.',
      query: z.object({
        bucket: z.string().describe('`database` or `database/retention-policy`.'),
        org: z.string().optional().describe('Ignored.'),
        precision: z.enum(['ns', 'us', 'ms', 's']).optional().describe('Timestamp unit. Default: nanoseconds.'),
      }),
      body: TEXT,
      status: 204,
    },
    'GET /metrics': METRICS_ROUTE,
    'GET /store/export': {
      summary: 'Export a database as line protocol.',
      access: 'operator',
      query: z.object({ db }),
      response: TEXT,
    },
    'POST /store/backup': {
      summary: "Back up to an absolute path on the store's machine.",
      query: z.object({ dir: z.string() }),
      response: report,
    },
    'POST /store/check': { summary: 'Check the data files for corruption.', response: report },
    'GET /store/damage': {
      summary:
        'What this store has lost to damaged files, and has neither healed nor accepted. With `?db=`, also the times of earlier losses.',
      response: storeDamageSchema,
    },
    'POST /store/damage/accept': {
      summary: 'Give up the damaged data that no other store has.',
      query: z.object({ id: z.string().optional().describe('Only this loss.') }),
      response: z.object({ accepted: z.array(z.string()) }),
    },
    'POST /store/compact': { summary: 'Compact the data files.', response: report },
    'POST /store/rollups': internal(
      'Roll up changed readings, and report the time for retention.',
      rollupRequestSchema,
    ),
    'POST /store/scan': internal("Read a page of a device's numbers as binary columns.", scanRequestSchema),
    'POST /store/snapshot': internal('Flush, and list the files for a snapshot.'),
    'POST /store/snapshot/saved': internal('Note where the last snapshot is.'),
    'POST /store/damage/hours': internal('The hours whose rollups may count lost readings, which a repair passes on.'),
    'GET /store/damage/holes': internal('The series and times of each lost chunk.'),
    'GET /store/snapshot': internal('Read a piece of a listed file.'),
    'GET /store/days': internal("Counts and hashes of this store's past days."),
    'GET /store/size': internal("This store's share of the rows of readings, from its index."),
    'POST /store/watch': internal("Read or clear the record of a meter's changes.", watchRequestSchema),
    'POST /store/changes': internal('List or read the readings that a consumer lacks.', changesRequestSchema),
    'GET /store/space': internal("The free space on this store's disk."),
    'POST /store/space': internal('Release a part of the reserve if the disk is full.'),
    'POST /store/erase': internal("Delete a part of a device's readings from this store.", eraseRequestSchema),
    'POST /store/move': internal(
      "Move a part of a device's history to another name in this store.",
      moveStepRequestSchema,
    ),
    'POST /store/group/schema': internal("Get this member's databases and retention policies."),
    'POST /store/group/series': internal('List its series.', group.placeSchema),
    'POST /store/group/columns': internal('Read its raw points.', group.columnsSchema),
    'POST /store/group/folds': internal('Read its partial aggregates.', group.foldsSchema),
    'POST /store/group/ends': internal('Read its first or last points.', group.endsSchema),
    'POST /store/group/change': internal('Apply a schema change or deletion.', group.changeSchema),
    'POST /store/group/write': internal('Write to this member.', TEXT),
    'POST /store/group/behind': internal('Record that members missed writes.', group.behindSchema),
    'POST /store/group/complete': internal('Mark this member as repaired.'),
  },
};

const CONSOLE: Api = {
  port: 8080,
  description:
    'A session cookie can replace HTTP Basic. An unknown `Host` (see `listen.names`) or a cross-origin POST gets 403.',
  error: outline<ApiFault>({ code: 'string', message: 'string', remedy: 'string', facts: 'object' }),
  routes: {
    'GET /health': { summary: 'Liveness.', access: 'public', response: z.object({ status: z.literal('ok') }) },
    'GET /': {
      summary: "The web console. The login link's `token` starts a session and redirects.",
      query: z.object({ token: z.string().optional() }),
      response: html,
    },
    'GET /api/session': {
      summary: 'The logged-in user, and the token that every change sends as `x-csrf-token`.',
      response: z.object({ username: z.string(), role: z.enum(['operator', 'reader']), csrfToken: z.string() }),
    },
    'GET /api/gateway/*': { summary: 'A gateway route, as the logged-in user.', query: forwardQuery },
    'POST /api/gateway/*': { summary: 'The same for a change. Routes with secrets get 403.', query: forwardQuery },
    'POST /api/gateway/data/import': { summary: 'The same for an import, which takes a larger body.' },
    'POST /api/gateway/device-rows': { summary: 'The same for a batch of devices.' },
    'POST /api/gateway/device-rows/read': { summary: 'The same for a file of devices.' },
    'POST /api/gateway/inputs/add': { summary: 'The same for a rule with a codec.' },
    'POST /api/gateway/restore/upload/part': { summary: 'The same for a part of a backup file.' },
    'DELETE /api/gateway/*': { summary: 'The same for a removal.', query: forwardQuery },
    'GET /api/topics': {
      summary: "Topics within the user's ACL. Starts a subscription, which ends 10 s after the last request.",
      query: topicsQuery,
      response: z.object({
        topics: z.array(z.object({})),
        omitted: z.int(),
        isSampled: z.boolean(),
        isConnected: z.boolean(),
      }),
    },
    'GET /api/boards': { summary: 'The boards, also without a quorum.', query: boardsQuery, response: z.object({}) },
    'GET /api/wall': {
      summary:
        "The board of the link whose secret is in `x-board-link`. That header replaces a login here and for the board's charts.",
      query: wallQuery,
      response: z.object({}),
    },
    'GET /api/connect': { summary: 'Addresses for MQTT clients and Grafana, without secrets.', response: z.object({}) },
    'GET /api/connect/dashboards/{uid}': {
      summary: "A dashboard for Grafana's import dialog.",
      response: z.object({}),
    },
    'GET /api/gateways': { summary: 'Gateway URLs, for `lattice login`.', response: z.array(z.string()) },
    'GET /login/sso': { summary: 'Redirect to the sign-on provider.', access: 'public', status: 303 },
    'GET /login/sso/callback': { summary: 'Finish single sign-on.', access: 'public', status: 303 },
    'GET /login': { summary: 'The login page.', access: 'public', response: html },
    'POST /login': { summary: 'Set the session cookie.', access: 'public', body: { [FORM]: loginForm }, status: 303 },
    'POST /logout': { summary: 'End the session.', access: 'reader', status: 303 },
    'GET /invite': { summary: "An invitation's form.", access: 'public', query: inviteQuery, response: html },
    'POST /invite': {
      summary: 'Accept an invitation and log in.',
      access: 'public',
      query: inviteQuery,
      body: { [FORM]: inviteForm },
      status: 303,
    },
    'GET /login/recover': { summary: 'The form for a recovery code.', access: 'public', response: html },
    'POST /login/recover': {
      summary: 'Set a password with a recovery code, and log in.',
      access: 'public',
      body: { [FORM]: codeForm },
      status: 303,
    },
    'POST /api/account/own': {
      summary: 'Add an operator, and log in as that user.',
      body: ownBody,
      response: z.object({}),
    },
    'GET /api/account/units': { summary: "The user's and the site's units.", response: SETTINGS.units.response },
    'GET /api/account/sessions': { summary: "The user's sessions.", response: z.array(z.object({})) },
    'POST /api/account/sessions/end': {
      summary: "End the user's sessions.",
      access: 'reader',
      body: endBody,
      response: z.object({ isEverywhere: z.boolean() }),
    },
    'POST /api/account/password': {
      summary: "Change the user's password, and set a new session cookie.",
      access: 'reader',
      body: USERS.changePassword.body,
      response: USERS.changePassword.response.pick({ missed: true }),
    },
    'GET /api/mesh': {
      summary: 'Mesh overview and matching devices.',
      query: streamQuery,
      response: outline<MeshSnapshot>({ atMs: 'number', overview: 'object', matched: 'number', rows: 'array' }),
    },
    'GET /api/devices': {
      summary: 'Search, sort and page devices.',
      query: devicesQuery,
      response: outline<DeviceList>({ matched: 'number', rows: 'array' }),
    },
    'GET /api/tiles': {
      summary:
        "The rows of up to 100 devices, each with its main metric's extremes today and over 24 hours, and its trend.",
      query: tilesQuery,
    },
    'GET /api/demo/fault': {
      summary: 'Only in the demo: the timeline and result of the current or last fault.',
      access: 'operator',
    },
    'POST /api/demo/fault': { summary: 'Only in the demo: start a fault, which ends by itself.', body: faultBody },
    'GET /api/clock-offsets': {
      summary: "Each gateway's offset from mesh time over the last hour.",
      response: outline<ClockOffsets>({ atMs: 'number', gateways: 'array' }),
    },
    'GET /record': {
      summary: "A device's monthly record as an HTML page, or with `download=1` as a file.",
      query: REPORTS.get.query,
    },
    'GET /api/history': {
      summary:
        'One metric from `fromMs` to `toMs`, or over the last `sinceMs`, as pairs of Unix ms and time-weighted mean, with min, max, count and last in `stats`. `overall` has the mean and coverage of the range.',
      query: historyQuery,
      response: outline<History>({
        device: 'string',
        metric: 'string',
        bucketMs: 'number',
        points: 'array',
        stats: 'array',
        overall: 'object',
        rollupsUntilMs: 'number',
        texts: 'array',
        warnings: 'array',
      }),
    },
    'GET /api/history/alerts': {
      summary: "The alert thresholds and recent firings of one device's metric.",
      query: metricQuery,
      response: outline<MetricAlerts>({ thresholds: 'array', firings: 'array' }),
    },
    'GET /api/history/consumption': {
      summary: "A counter's consumption in each period of the site's time zone, as start in Unix ms, amount and notes.",
      query: consumptionQuery,
      response: outline<Consumption>({
        timeZone: 'string',
        periods: 'array',
        costs: 'array',
        lacksPrice: 'boolean',
        warnings: 'array',
      }),
    },
    'GET /api/stream': {
      summary: 'Server-sent `mesh` events with the fields that changed, or `alive` after 2 idle seconds.',
      query: streamQuery,
      response: { 'text/event-stream': z.string() },
    },
  },
};

const BROKER: Api = {
  port: 9883,
  description:
    'Served when the configuration has `metrics`. Devices [upload readings](../http.md) on the MQTT port instead.',
  error: GATEWAY.error,
  routes: {
    'GET /health': {
      summary: 'Liveness. `ok` is false while draining.',
      access: 'public',
      response: z.object({ id: z.string(), ok: z.boolean(), isDraining: z.boolean() }),
    },
    'GET /metrics': METRICS_ROUTE,
    'GET /retained': {
      summary: 'All retained messages, for backups.',
      access: 'internal',
      response: { 'text/plain': z.string() },
    },
  },
};

/** The broker serves these on its MQTT port, without a router that could list them. */
export const UPLOAD_ROUTES = [
  ['GET, POST, PUT /in/{token}', 'device', 'Send readings.'],
  ['POST /write, /api/v2/write', 'device', 'Write line protocol, with the token as the password. Takes `precision`.'],
  ['GET, POST /query', 'device', 'Accepts only `CREATE DATABASE` and `SHOW DATABASES`, and changes nothing.'],
  ['GET /ping, /health, /ready', 'public', 'Liveness, for InfluxDB clients.'],
] as const;

export const APIS = { gateway: GATEWAY, store: STORE, console: CONSOLE, broker: BROKER };
