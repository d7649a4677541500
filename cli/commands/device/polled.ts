import type { MqttClient } from 'mqtt';
import { addDevice, assertName } from '../../../core/accounts/index.ts';
import type { Grants } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { io } from '../../../core/command/io.ts';
import { oneLine, table } from '../../../core/command/output.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { decodePoll, type Polling } from '../../../core/polling/index.ts';
import { auditDetails, type PollOptions, pollingOf } from '../../../core/polling/settings.ts';
import { isLabel } from '../../../core/protocol/devices/device-labels.ts';
import {
  deviceMetaSchema,
  meshTopic,
  type NormalReading,
  type PollState,
  valuesOf,
} from '../../../core/protocol/index.ts';
import { systemClock, waitAtMost } from '../../../core/time/index.ts';
import { AccountAdmin, validGrants } from '../../clients/account-admin.ts';
import { ownName } from '../../clients/device-names.ts';
import { connectClient, subscribe } from '../../clients/mqtt.ts';
import { pollingText } from '../../views/polling.ts';
import { valueRows } from '../../views/value-rows.ts';
import { hasSettings, newName, type SetOptions, setLabel } from './labels.ts';
import { assertDevice } from './list.ts';
import type { Audited } from './lock-out.ts';

/** Enough for an election and a request's timeout. */
const FIRST_POLL_MS_MAX = 20_000;

type Options = SetOptions & PollOptions & Partial<Grants> & { kind?: string; certificate?: boolean };

/** The outcome of the first poll with new settings. `poll` is undefined if no gateway reported one in time. */
interface FirstPoll {
  poll: PollState | undefined;
  reading: NormalReading | undefined;
}

/**
 * Adds a polled device or changes its settings, and prints its first poll. The settings are kept if that fails, as the device may
 * not be wired yet.
 */
export async function savePolled(
  verb: 'add' | 'set',
  given: string,
  options: Options,
  audited: Audited,
): Promise<number> {
  if (verb === 'set' || !isLabel(given)) assertName(given);
  if (options.kind !== undefined || options.certificate)
    throw new LatticeError('USAGE', 'A polled device does not log in, so it takes neither --kind nor --certificate.');
  return AccountAdmin.run(
    options,
    async (admin) => {
      const { site, directory } = admin;
      const device = await newName(admin.endpoints, given, (name) => [
        pollingOf(admin, name, options),
        validGrants(options),
      ]);
      const own = await ownName(options, device, verb === 'add');
      await admin.load([device, own]);
      if (verb === 'add') admin.assertAvailable(device);
      else await assertDevice(admin, device);
      const record = directory.records.get(own);
      if (verb === 'set' && (record?.isRemoved !== false || directory.isRevoked(own, record.issue)))
        throw new LatticeError('USAGE', `${device} has no account, or is locked out: see \`lattice device list\`.`);
      const { polling, moved } = pollingOf(admin, own, options);
      const labels = hasSettings(options) ? await setLabel(device, options) : {};
      const audit = <T>(act: string, name: string, poll: Polling, action: () => Promise<T>): Promise<T> =>
        audited(options.data, { act, details: { site, device: name, ...auditDetails(poll, options) } }, action);
      const change = (name: string, poll: Polling): Promise<unknown> =>
        audit(DEVICES.label.audit, name, poll, () => admin.write(name, { role: 'device', isRemoved: false, poll }));
      const client = await connectClient(options);
      try {
        const firstPoll = await watch(client, site, own, directory.updatedMs(own));
        if (verb === 'set') await change(own, polling);
        else
          await addDevice(admin, device, {
            acl: validGrants(options),
            ownName: own,
            poll: polling,
            audit: (_, action) => audit(DEVICES.add.audit, device, polling, action),
          });
        for (const [name, poll] of moved) await change(name, poll);
        if (io().stderr.isTTY) io().stderr.write('Waiting for the first poll…\n');
        const { poll, reading } = await firstPoll();
        const headline = `${verb === 'add' ? 'Added the device' : 'Changed'} ${device}.`;
        const others = moved.length > 0 ? ` Its node also polls ${moved.map(([name]) => name).join(', ')}.` : '';
        return {
          json: { ...labels, site, device, poll, metrics: reading && valuesOf(reading) },
          text: `${headline}${others} ${resultText(device, { poll, reading })}`,
        };
      } finally {
        client.end(true);
      }
    },
    { groups: ['polled'] },
  );
}

/** Subscribes, and returns a function that waits for a poll under an account record newer than `revision`. */
async function watch(client: MqttClient, site: string, device: string, revision: number) {
  const [stateTopic, metaTopic] = [meshTopic(site, device, 'state'), meshTopic(site, device, 'meta')];
  const reported = Promise.withResolvers<void>();
  let [poll, payload]: [PollState?, Buffer?] = [];
  client.on('message', (topic, message) => {
    if (poll !== undefined) return;
    // A gateway publishes a poll's values before its outcome.
    if (topic === stateTopic) payload = message;
    const state = topic === metaTopic ? tryParseJson(message, deviceMetaSchema)?.poll : undefined;
    if (state === undefined || state.revision <= revision) return;
    poll = state;
    reported.resolve();
  });
  await subscribe(client, [stateTopic, metaTopic], 1);
  return async (): Promise<FirstPoll> => {
    await waitAtMost(systemClock, FIRST_POLL_MS_MAX, reported.promise);
    if (poll === undefined || poll.state === 'failed' || payload === undefined) return { poll, reading: undefined };
    return { poll, reading: decodePoll(payload, systemClock.wallMs(), poll.timeZone).at(-1) };
  };
}

function resultText(device: string, { poll, reading }: FirstPoll): string {
  if (poll === undefined)
    return `No gateway has polled it within ${FIRST_POLL_MS_MAX / 1_000} s; see \`lattice status\`.`;
  const rows = reading === undefined ? [] : valueRows({ ...reading, metrics: valuesOf(reading) });
  const error = oneLine(poll.error ?? '', 300);
  const outcome = {
    ok: 'The first poll succeeded:',
    partial: `The first poll partly failed. ${error}`,
    failed: `The first poll FAILED: ${error}\nPolling continues. To correct a setting, see \`lattice device set ${device} --help\`.`,
  }[poll.state];
  return [pollingText(poll), outcome, ...(rows.length > 0 ? [table(['METRIC', 'VALUE', 'ROLE'], rows)] : [])].join(
    '\n\n',
  );
}
