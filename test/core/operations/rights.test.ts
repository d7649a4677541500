import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import type { Role } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { isForConsole } from '../../../core/operations/index.ts';
import { router } from '../../../gateway/api/router.ts';
import { GATEWAY_OPERATIONS } from '../../docs/reference/gateway-routes.ts';

/** Operation, role, whether the console forwards it, and audit event. A change to a line changes who may do what. */
const RIGHTS = `
GET /health public
GET /status reader console
GET /hub/sites reader console
GET /hub/sites/:name reader console
GET /metrics reader
GET /metrics/readings reader
GET /query reader console
GET /time reader console
GET /time/now reader
POST /time/set operator time.set
GET /shards reader console
POST /shards/weights/:gateway operator console fleet.shards.weight
GET /users admin console
POST /users admin console user.add
POST /users/:username admin console user.set
POST /users/:username/acl admin user.acl
POST /user-imports admin user.import
POST /users/:username/password admin console user.passwd
DELETE /users/:username admin console user.remove
POST /invitations admin console user.invite
DELETE /invitations/:username admin console user.uninvite
GET /tokens admin console
DELETE /tokens/:id admin console token.revoke
POST /account reader console user.accept
POST /account/password reader console user.passwd
POST /account/own operator console user.add
GET /account/recovery-code operator console
POST /account/recovery-code admin console user.recovery-code
POST /account/recover reader console user.recover
POST /account/sessions reader console
GET /account/units reader console
POST /account/units reader console
GET /sso operator
GET /sso/logins operator console
POST /sso admin sso.set
DELETE /sso admin sso.remove
POST /sso/allow admin sso.allow
POST /sso/disallow admin sso.disallow
POST /sso/readmit admin sso.readmit
GET /sso/button reader console
POST /sso/begin reader console
POST /sso/finish reader console sso.login
POST /uplink public
POST /hub/invitations admin console hub.invite
POST /hub/sites/:name/revoke admin console hub.revoke
POST /hub/sites/:name/quota admin console hub.quota
GET /hub/deletions admin
POST /hub/deletions/undo admin hub.undo
POST /hub/uplink admin console hub.connect
DELETE /hub/uplink admin console hub.disconnect
GET /hub/uplink reader console
GET /hub/uplink/history reader console
POST /hub/uplink/check admin
POST /hub/uplink/history admin console hub.backfill
GET /jobs reader console
POST /jobs/:name/run operator console job.run
GET /devices reader console
GET /device-list reader console
GET /device-details reader console
GET /device-names reader console
GET /devices/:site/:device reader console
POST /devices/:site/:device admin console device.add
DELETE /devices/:site/:device admin console device.remove
POST /devices/:site/:device/polling/preview admin console device.preview
POST /devices/:site/:device/polling admin console device.add
POST /devices/:site/:device/poll-settings admin device.set
POST /devices/:site/:device/install-line admin console device.install-line
GET /devices/:site/:device/setup reader console
POST /devices/:site/:device/setup admin console device.setup
GET /pi-sensors reader console
GET /pi/:login/:token public
GET /pi/:login/:token/node public
POST /pi/:login/:token public device.install
POST /enrolment-tokens admin enrolment.token
POST /enrol public enrolment.request
GET /enrolments admin console
POST /enrolments/:id/approve admin console enrolment.approve
POST /enrolments/:id/reject admin console enrolment.reject
POST /data/import operator console data.import
POST /simulated-devices/remove admin console device.remove
POST /devices/:site/:device/acl admin device.acl
POST /devices/:site/:device/rotate admin console device.rotate
POST /devices/:site/:device/call operator console device.call
GET /devices/:site/:device/logs operator console
POST /devices/:site/:device/label operator console device.set
POST /device-names admin console device.set
GET /device-rows reader console
POST /device-rows operator console device.add
POST /device-rows/read operator console
POST /device-selection/label operator console device.set
POST /device-selection/remove admin console device.remove
POST /device-selection/lock-out admin device.lock-out
POST /device-passwords admin console device.rotate
GET /device-alarms reader console
GET /device-batteries reader console
GET /device-locations reader console
GET /device-totals reader console
GET /device-sites reader console
GET /device-labels reader console
POST /data/delete operator console data.delete
POST /devices/:site/:device/rename operator console device.rename
POST /devices/:site/:device/merge operator console device.merge
GET /data/edits reader console
GET /data/edits/log operator
GET /consumers reader
PUT /consumers/:name reader consumer.add
POST /consumers/:name/read reader
POST /consumers/:name/commit reader
DELETE /consumers/:name reader consumer.remove
GET /notes reader console
POST /notes operator console note.add
DELETE /notes/:id operator console note.remove
GET /decode/name reader
POST /decode reader console
GET /inputs reader console
GET /inputs/sources operator console
POST /inputs/add operator console input.add
POST /inputs/remove operator console input.remove
GET /device-metrics reader console
GET /unknown-units reader console
POST /devices/:site/:device/metrics operator console metric.set
POST /devices/:site/:device/metrics/add operator console metric.add
POST /devices/:site/:device/metrics/remove operator console metric.remove
GET /profiles reader
GET /profiles/:name reader
POST /profiles operator profile.set
POST /profiles/:name operator profile.set
DELETE /profiles/:name operator profile.remove
GET /devices/:site/:device/name reader console
GET /devices/:site/:device/rejections reader console
POST /devices/:site/:device/trace reader
GET /devices/:site/:device/shadow reader console
POST /devices/:site/:device/shadow operator console fleet.desired.set
GET /shadows reader
POST /shadows operator console fleet.desired.set
POST /devices/:site/:device/shadow/settle operator console fleet.desired.set
POST /v1/fleet/changes operator fleet.desired.set
GET /v1/fleet/desired/:site/:device reader console
GET /v1/fleet/status reader console
GET /dead-letters reader console
POST /dead-letters/replay operator console dead-letter.replay
POST /dead-letters/discard operator console dead-letter.discard
GET /gaps reader console
POST /gaps/acknowledge operator console gap.ack
GET /v1/store/count reader
GET /v1/store/probes reader
POST /data/export reader console
GET /data/report reader console
GET /data/report-mails reader console
POST /data/report-mails operator console report.mail.add
DELETE /data/report-mails/:id operator console report.mail.remove
GET /alerts reader console
GET /alerts/rules reader console
POST /alerts/rules operator console alert.add
POST /alerts/preview operator console
POST /alerts/rules/:name operator console alert.edit
DELETE /alerts/rules/:name operator console alert.remove
POST /alerts/rules/:name/silence operator console alert.silence
POST /alerts/rules/:name/ack operator console alert.ack
POST /devices/:site/:device/away operator console device.away
POST /alerts/contacts operator console alert.contact.add
POST /alerts/own-contact operator console alert.contact.add
POST /alerts/contact-test operator console alert.contact.test
GET /alerts/services operator console
POST /alerts/services operator console alert.contact.services
DELETE /alerts/contacts/:name operator console alert.contact.remove
DELETE /alerts/rules/:name/silence operator console alert.unsilence
POST /alerts/rules/:name/test operator console alert.test
GET /alerts/active reader console
GET /alerts/heartbeat reader console
POST /alerts/heartbeat operator console alert.heartbeat.set
DELETE /alerts/heartbeat operator console alert.heartbeat.remove
POST /alerts/heartbeat/test operator console alert.heartbeat.test
GET /alerts/history reader console
GET /alerts/metric reader console
GET /automations reader console
GET /automations/history reader console
POST /automations admin console automation.add
POST /automations/preview operator console
GET /automations/switches reader console
DELETE /automations/:name operator console automation.remove
POST /automations/:name/pause operator console automation.pause
POST /automations/:name/resume operator console automation.resume
POST /automations/:name/test operator console automation.test
GET /devices/:site/:device/switch reader console
POST /devices/:site/:device/switch admin console device.switch
GET /boards reader console
POST /boards operator console board.add
POST /boards/:id operator console board.rename
DELETE /boards/:id operator console board.remove
POST /boards/:id/units operator console board.units
POST /boards/:id/pin operator console board.pin
POST /boards/:id/unpin operator console board.unpin
POST /boards/:id/move operator console board.move
POST /boards/:id/links admin console board.link
POST /boards/:id/links/:hash/opened reader console
DELETE /boards/:id/links/:hash operator console board.revoke
GET /artifacts reader console
GET /artifacts/reported-programs reader
GET /artifacts/next-version/:name operator
POST /rollouts/program-targets operator
GET /artifacts/releases/:name/:version device
GET /artifacts/chunks/:chunk device
POST /artifacts/lacking operator
PUT /artifacts/chunks/:chunk operator
POST /artifacts/releases operator artifact.put
POST /artifacts/releases/:name/:version/check operator
POST /artifacts/releases/:name/:version/remove operator artifact.remove
GET /secrets operator
POST /secrets operator secret.set
POST /secrets/remove operator secret.remove
GET /deployments reader
DELETE /deployments/:id operator deployment.remove
GET /rollouts reader console
POST /rollouts operator rollout.start
POST /rollouts/:id/halt operator console rollout.halt
POST /rollouts/:id/resume operator console rollout.resume
GET /settings reader console
POST /settings admin console site.set
POST /settings/preview operator console
POST /settings/checklist admin console
GET /settings/node reader console
GET /clients reader console
GET /uses operator console
GET /locations operator console
POST /locations/rename admin console location.rename
GET /site-file admin
POST /site-file admin site.apply
GET /waiting admin
GET /prices reader console
POST /prices admin console price.set
POST /prices/remove admin console price.remove
GET /meters reader console
POST /meters admin console meter.set
POST /meters/remove admin console meter.remove
GET /energy reader console
GET /backups reader console
POST /backups admin console backups.set
POST /backups/report admin
POST /backups/keys admin backups.keys
POST /backups/made admin
GET /backups/drives admin console
POST /backups/sheet admin console backups.sheet
POST /backups/download admin console backups.download
GET /backups/download admin console
GET /backups/download/state admin console
POST /restore/upload admin console restore.upload
POST /restore/upload/part admin console
POST /restore admin console restore.start
GET /restore admin console
GET /nodes reader console
POST /nodes/invitation admin console token.create
POST /nodes/removal admin console node.remove
GET /nodes/removal admin console
POST /restore/readings admin console restore.readings.start
GET /restore/readings admin console
POST /restore/readings/audit admin restore.readings
GET /v1/admin/site reader console
GET /state reader
GET /state/value reader
POST /state/changes operator
GET /v1/coordination/status reader console
GET /v1/coordination/range reader console
GET /v1/coordination/ledger reader console
GET /v1/coordination/watch reader
POST /v1/coordination/transaction operator
POST /v1/coordination/compact operator
POST /v1/coordination/leases operator
POST /v1/coordination/leases/:id/keepalive operator
DELETE /v1/coordination/leases/:id operator
POST /v1/coordination/ledger operator
POST /v1/coordination/members operator gateway.members
POST /v1/coordination/members/transfer operator gateway.transfer
GET /v1/admin/keys reader
GET /v1/admin/key admin
POST /v1/admin/key/rotate admin key.rotate
POST /v1/admin/key/end-grace admin key.end-grace
POST /v1/admin/authors operator
POST /v1/admin/device-passwords admin device.password
POST /v1/admin/device-certificates admin device.certificate
POST /v1/admin/signatures admin artifact.sign
GET /v1/admin/accounts admin
POST /v1/admin/accounts admin account.write
POST /v1/admin/built-in-users admin account.built-in
POST /v1/admin/snapshot admin site.backup
`;

const urlOf = (path: string): string => path.replace(/:\w+/g, 'x');

it('gives each operation the expected role, console access and audit event', () => {
  const lines = GATEWAY_OPERATIONS.map(({ name, method, path, access, audit }) =>
    [name, access, isForConsole(method, urlOf(path)) && 'console', audit].filter(Boolean).join(' '),
  );
  // An area with an operation for the console must be listed in core/operations/index.ts.
  expect(GATEWAY_OPERATIONS.filter((op) => op.console && !isForConsole(op.method, urlOf(op.path)))).toEqual([]);
  expect(lines.sort()).toEqual(RIGHTS.trim().split('\n').sort());
});

it.each([
  'HEAD /status',
  'PUT /devices/a/b',
  'POST /devices//b',
  'POST /devices/a/b/c/d',
  'GET /status/x',
  'GET //status',
  'GET ',
])('does not let the console forward %s', (request) =>
  expect(isForConsole(...(request.split(' ') as [string, string]))).toBe(false),
);

it('refuses a caller without the role before it looks at the request', async () => {
  const app = Fastify();
  onTestFinished(() => app.close());
  app.addHook('onRequest', async (request) => {
    request.identity = { username: 'anna', role: request.headers['role'] as Role };
  });
  const route = router(app, {
    assertAdmin() {
      throw new LatticeError('REFUSED_FOR_SAFETY', 'Not local.');
    },
  });
  for (const op of GATEWAY_OPERATIONS) route(op, () => ({}));
  for (const { name, method, path, access, isLocalOnly = false } of GATEWAY_OPERATIONS) {
    const statusOf = async (role: Role) =>
      (await app.inject({ method, url: urlOf(path), headers: { role } })).statusCode;
    const refused = [(await statusOf('reader')) === 403, (await statusOf('operator')) === 403];
    expect(refused, name).toEqual([
      access === 'operator' || access === 'admin' || isLocalOnly,
      access === 'admin' || isLocalOnly,
    ]);
  }
});
