import type { MqttClient } from 'mqtt';
import type { Grants } from '../../../core/auth/index.ts';
import { validGrants } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { factsOf, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock, waitAtMost } from '../../../core/base/time/index.ts';
import type { Input } from '../../../core/clients/gateway-client/index.ts';
import { loadMap, SHIPPED_MAPS } from '../../../core/inputs/modbus/index.ts';
import { decodePoll } from '../../../core/inputs/polling/index.ts';
import type { PollOptions } from '../../../core/inputs/polling/settings.ts';
import { POLLING } from '../../../core/operations/adding.ts';
import {
  deviceMetaSchema,
  meshTopic,
  type NormalReading,
  type PollState,
  valuesOf,
} from '../../../core/protocol/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { connectClient, subscribe } from '../../clients/mqtt.ts';
import { pollingText } from '../../views/polling.ts';
import { valueRows } from '../../views/value-rows.ts';
import { paramsOf } from './accounts.ts';
import { hasSettings, newName, type SetOptions, setLabel, settingsIn } from './labels.ts';

/** Enough for an election and a request's timeout. */
const FIRST_POLL_MS_MAX = 20_000;

type Options = SetOptions & PollOptions & Partial<Grants> & { map?: string; kind?: string; certificate?: boolean };

/** The outcome of the first poll with new settings. `poll` is undefined if no gateway reported one in time. */
interface FirstPoll {
  poll: PollState | undefined;
  reading: NormalReading | undefined;
}

/**
 * Adds a polled device or changes its settings, and prints its first poll. The settings are kept if that fails, as the device may
 * not be wired yet.
 */
export async function savePolled(verb: 'add' | 'set', given: string, options: Options): Promise<number> {
  if (options.kind !== undefined || options.certificate)
    throw new LatticeError('USAGE', 'A polled device does not log in, so it takes neither --kind nor --certificate.');
  const [body, acl] = [requestOf(options), validGrants(options)];
  if (hasSettings(options)) settingsIn(options);
  const save = (device: string, dryRun = false) => {
    const [params, { kind, url = '' }] = [paramsOf(options, device), body];
    if (verb === 'set') return callSite(options, POLLING.set, { params, body }).catch(withoutField);
    if (kind === undefined) throw new LatticeError('USAGE', 'The device is not polled. Give --modbus or --poll.');
    const call = { params, query: { dryRun: String(dryRun) }, body: { ...body, kind, url, acl } };
    return callSite(options, POLLING.add, call).catch(withoutField);
  };
  if (verb === 'add' && body.kind === 'modbus' && body.map === undefined)
    throw new LatticeError('USAGE', '--modbus needs --map, a shipped map or a YAML file.');
  const name = verb === 'add' ? await newName(options, given, undefined, (derived) => save(derived, true)) : given;
  const { site, device } = paramsOf(options, name);
  const own = verb === 'add' ? device : await ownName(options, device);
  const client = await connectClient(options);
  try {
    const firstPoll = await watch(client, site, own);
    const { revision, moved } = await save(device);
    const labels = hasSettings(options) ? await setLabel(device, options) : {};
    if (io().stderr.isTTY) io().stderr.write('Waiting for the first poll…\n');
    const { poll, reading } = await firstPoll(revision);
    const headline = `${verb === 'add' ? 'Added the device' : 'Changed'} ${device}.`;
    const others = moved.length > 0 ? ` Its node also polls ${moved.join(', ')}.` : '';
    const json = { ...labels, site, device, poll, metrics: reading && valuesOf(reading) };
    return printResult(options.json, json, `${headline}${others} ${resultText(device, { poll, reading })}`);
  } finally {
    client.end(true);
  }
}

/** Reads the map's file, since a gateway takes no path. Throws USAGE, and the errors of loadMap. */
function requestOf({ modbus, poll, map, header, every, node }: Options): Input<typeof POLLING.set, 'body'> {
  if (poll !== undefined && map !== undefined) throw new LatticeError('USAGE', '--map needs --modbus.');
  if (modbus !== undefined && header !== undefined) throw new LatticeError('USAGE', '--header needs --poll.');
  const textOf = (name: string): string =>
    Object.hasOwn(SHIPPED_MAPS, name.toLowerCase()) ? name.toLowerCase() : JSON.stringify(loadMap(name));
  const kind = modbus !== undefined ? 'modbus' : poll !== undefined ? 'http' : undefined;
  return {
    kind,
    url: modbus ?? poll,
    map: map === undefined ? map : textOf(map),
    headers: header,
    everyMs: every,
    node,
  };
}

/** The gateway begins a fault with the request's field, which is not the option's name. */
function withoutField(error: unknown): never {
  const fault = factsOf(error).facts?.values?.['fault'];
  throw typeof fault === 'string' ? new LatticeError('USAGE', fault, { cause: error }) : error;
}

/** Subscribes, and returns a function that waits for a poll under an account record newer than `revision`. */
async function watch(client: MqttClient, site: string, device: string) {
  const [stateTopic, metaTopic] = [meshTopic(site, device, 'state'), meshTopic(site, device, 'meta')];
  const reported = Promise.withResolvers<void>();
  const polls: { poll: PollState; payload: Buffer | undefined }[] = [];
  let [latest, revision]: [Buffer | undefined, number] = [undefined, Number.POSITIVE_INFINITY];
  const first = () => polls.find(({ poll }) => poll.revision > revision);
  client.on('message', (topic, message) => {
    // A gateway publishes a poll's values before its outcome.
    if (topic === stateTopic) latest = message;
    const poll = topic === metaTopic ? tryParseJson(message, deviceMetaSchema)?.poll : undefined;
    if (poll) polls.push({ poll, payload: latest });
    if (first()) reported.resolve();
  });
  await subscribe(client, [stateTopic, metaTopic], 1);
  return async (saved: number): Promise<FirstPoll> => {
    revision = saved;
    if (!first()) await waitAtMost(systemClock, FIRST_POLL_MS_MAX, reported.promise);
    const { poll, payload } = first() ?? {};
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
