import type { FastifyRequest } from 'fastify';
import { type Grants, mergeGrants } from '../../../core/auth/index.ts';
import { parseConfig } from '../../../core/base/config/index.ts';
import { invalidField, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { registerMapSchema, SHIPPED_MAPS } from '../../../core/inputs/modbus/index.ts';
import { decodePoll, parsePolling, stateEncoder } from '../../../core/inputs/polling/index.ts';
import { auditDetails, type PollOptions, pollingOf } from '../../../core/inputs/polling/settings.ts';
import type { POLLING } from '../../../core/operations/adding.ts';
import { valuesOf } from '../../../core/protocol/index.ts';
import { type AccountEditor, type Audit, addDevice } from '../../../core/site/accounts/index.ts';
import { auditedGrants, editDevices } from '../../admin/index.ts';
import { adminAccess, assertDirect, auditedRequest } from '../../api/index.ts';
import { assertDevice, type Needs } from '../../wiring/index.ts';
import type { PollingService } from './service.ts';

type Params = Output<typeof POLLING.add, 'params'>;
type Settings = Output<typeof POLLING.set, 'body'>;
type Input = { params: Params; body: Settings };

/** Adds a polled device, or changes its settings. */
export function save(
  site: Needs<'admin' | 'authenticator' | 'devices' | 'requestAudit'>,
  {
    params,
    body: { acl, ...body },
    isNew,
    dryRun,
  }: Input & { body: { acl?: Grants | undefined }; isNew: boolean; dryRun?: boolean | undefined },
  request: FastifyRequest,
): Promise<Output<typeof POLLING.add, 'response'>> {
  assertDirect(request, { acl });
  const own = site.devices.ownName(site.devices.inPath(params));
  const edit = async (editor: AccountEditor) => {
    const { directory } = editor;
    if (isNew) assertNew(editor, params.device, own);
    else {
      await assertDevice(site, directory, params.device);
      const record = directory.records.get(own);
      if (record?.isRemoved !== false || directory.isRevoked(own, record.issue))
        throw new LatticeError(
          'USAGE',
          `${params.device} has no account, or is locked out: see \`lattice device list\`.`,
        );
    }
    const { polling: poll, moved } = settingsOf(site, editor, own, body);
    const result = { revision: directory.updatedMs(own), moved: moved.map(([name]) => name) };
    if (dryRun) return result;
    const shipped = body.kind !== 'http' && body.map && Object.hasOwn(SHIPPED_MAPS, body.map) ? { map: body.map } : {};
    const details = { ...params, ...auditDetails(poll, shipped), ...auditedGrants(acl), moved: result.moved };
    const audit: Audit = (_, action) => site.requestAudit.change(request, details, action);
    if (isNew) await addDevice(editor, own, { acl: mergeGrants(acl ?? {}), poll, audit });
    else await audit({}, () => editor.write(own, { role: 'device', isRemoved: false, poll }));
    for (const [name, poll] of moved) await editor.write(name, { role: 'device', isRemoved: false, poll });
    return result;
  };
  const selection = { names: [params.device, own], groups: ['polled'] } as const;
  return editDevices(adminAccess(site.config).accountSite(), site.admin.clock, edit, selection);
}

/** Throws USAGE, ACCOUNT_EXISTS. */
function assertNew(editor: AccountEditor, device: string, own: string): void {
  editor.assertAvailable(device);
  if (own !== device) throw new LatticeError('ACCOUNT_EXISTS', `${own} has been renamed to ${device}.`);
}

/** Polls a device once to test its settings. This is audited, since it makes the gateway connect to an address that the caller chooses. */
export async function preview(
  site: Needs<'admin' | 'decoding' | 'devices'>,
  input: Input,
  request: FastifyRequest,
  service: PollingService,
) {
  const { config, admin, clock, decoding } = site;
  const accounts = adminAccess(config).accountSite();
  const device = site.devices.inPath(input.params);
  const check = async (editor: AccountEditor) => {
    assertNew(editor, device, site.devices.ownName(device));
    return settingsOf(site, editor, device, input.body);
  };
  const { polling } = await editDevices(accounts, admin.clock, check, { names: [device], groups: ['polled'] });
  const { poller, settings, node = config.id } = parsePolling(polling);
  if (node !== config.id) throw invalidField('USAGE', 'node', `Choose ${node}, which reads this address.`);
  const details = { ...input.params, ...auditDetails(polling, {}) };
  const poll = await auditedRequest(admin, request, details, () => service.readOnce(polling));
  if (poll instanceof Error) return { metrics: {}, problems: [poll.message] };
  const payload = poll.payload ?? Buffer.from(stateEncoder(poller.pointsOf(settings))(poll.values));
  const reading = decodePoll(payload, clock.wallMs(), decoding.timeZone).at(-1);
  const issues = Object.entries(poll.issues ?? {}).map(([name, reason]) => `${name} ${reason}.`);
  return { metrics: reading ? valuesOf(reading) : {}, units: reading?.units, problems: [...poll.errors, ...issues] };
}

/** Applies a request to a device's polling settings. Throws USAGE with a message that starts with the invalid field's name. */
function settingsOf({ config }: Needs, editor: AccountEditor, device: string, body: Settings) {
  const { gateways: all, nodes } = adminAccess(config).describe();
  const gateways = [config, ...all.filter(({ id }) => id !== config.id)];
  const options: PollOptions = {};
  const apply = (key: string, more: PollOptions) =>
    under(key, () => pollingOf({ ...editor, endpoints: { gateways, nodes } }, device, Object.assign(options, more)));
  // `body.map` is the name of a built-in Modbus register map, or the text of a custom one. The text is parsed here, since `pollingOf` would
  // treat any string other than a built-in name as a file path.
  const mapOf = (text: string) =>
    Object.hasOwn(SHIPPED_MAPS, text)
      ? text
      : parseConfig(text, registerMapSchema, 'The map', 'USAGE', { withLines: true });
  const { kind, url, map, headers } = body;
  if (kind === undefined && url !== undefined) throw invalidField('USAGE', 'url', 'A new address needs `kind`.');
  if (map !== undefined && kind !== 'http') options.map = under('map', () => mapOf(map));
  apply('url', url === undefined ? {} : kind === 'http' ? { poll: url } : { modbus: url });
  if (headers !== undefined && kind !== 'modbus') apply('headers', { header: headers });
  if (body.everyMs !== undefined) apply('everyMs', { every: body.everyMs });
  return apply('node', body.node ? { node: body.node } : {});
}

function under<T>(key: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    throw invalidField('USAGE', key, messageOf(cause).replace(/\s+/g, ' '), cause);
  }
}
