import type { FastifyRequest } from 'fastify';
import { type AccountEditor, type Audit, addDevice } from '../../../core/accounts/index.ts';
import { mergeGrants } from '../../../core/auth/index.ts';
import { parseConfig } from '../../../core/config/index.ts';
import { invalidField, LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { Output } from '../../../core/gateway-client/index.ts';
import { registerMapSchema, SHIPPED_MAPS } from '../../../core/modbus/index.ts';
import type { POLLING } from '../../../core/operations/adding.ts';
import { decodePoll, parsePolling, stateEncoder } from '../../../core/polling/index.ts';
import { auditDetails, type PollOptions, pollingOf } from '../../../core/polling/settings.ts';
import { valuesOf } from '../../../core/protocol/index.ts';
import { editDevices } from '../../admin/index.ts';
import { adminAccess, auditedRequest } from '../../api/index.ts';
import type { Site } from '../../wiring/index.ts';
import type { PollingService } from './service.ts';

type Input = { [Part in 'params' | 'body']: Output<typeof POLLING.add, Part> };

export function add(site: Site, input: Input, request: FastifyRequest) {
  const { device } = input.params;
  return editDevices(
    adminAccess(site.config).accountSite(),
    site.admin.clock,
    async (editor) => {
      const { polling, moved } = settingsOf(site, editor, input);
      const details = { ...input.params, ...auditDetails(polling, {}), moved: moved.map(([name]) => name) };
      const audit: Audit = (_, action) => auditedRequest(site.admin, request, details, action);
      await addDevice(editor, device, { acl: mergeGrants({}), poll: polling, audit });
      for (const [name, poll] of moved) await editor.write(name, { role: 'device', isRemoved: false, poll });
    },
    { names: [device], groups: ['polled'] },
  );
}

/** Polls a device once to test its settings. This is audited, since it makes the gateway connect to an address that the caller chooses. */
export async function preview(site: Site, input: Input, request: FastifyRequest, service: PollingService) {
  const { config, admin, clock, decoding } = site;
  const accounts = adminAccess(config).accountSite();
  const { polling } = await editDevices(accounts, admin.clock, async (editor) => settingsOf(site, editor, input), {
    names: [input.params.device],
    groups: ['polled'],
  });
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

/** Builds a new device's polling settings. Throws ACCOUNT_EXISTS, or USAGE with a message that starts with the invalid field's name. */
function settingsOf({ config, devices }: Site, editor: AccountEditor, { params, body }: Input) {
  const device = devices.inPath(params);
  editor.assertAvailable(params.device);
  // Refuses a name that is in use, since the two devices would share one history. The console generates the name from the label that the
  // user enters, so the user would not notice the clash.
  if (devices.ownName(device) !== device || devices.entry(device))
    throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${params.device}.`);
  const gateways = [
    config,
    ...adminAccess(config)
      .describe()
      .gateways.filter(({ id }) => id !== config.id),
  ];
  const options: PollOptions = {};
  const apply = (key: string, more: PollOptions) =>
    under(key, () => pollingOf({ ...editor, endpoints: { gateways } }, device, Object.assign(options, more)));
  // `body.map` is the name of a built-in Modbus register map, or the text of a custom one. The text is parsed here, since `pollingOf` would
  // treat any string other than a built-in name as a file path.
  const mapOf = () =>
    Object.hasOwn(SHIPPED_MAPS, body.map)
      ? body.map
      : parseConfig(body.map, registerMapSchema, 'The map', 'USAGE', { withLines: true });
  apply('url', body.kind === 'http' ? { poll: body.url } : { modbus: body.url, map: under('map', mapOf) });
  if (body.kind === 'http') apply('headers', { header: body.headers });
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
