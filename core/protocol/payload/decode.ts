import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { deviceMetaSchema } from '../device-meta.ts';
import { MESH_ROOT, parseMeshTopic, parseMetricTopic } from '../topics.ts';
import { plainAccount, prefixedName } from './bridged.ts';
import { withBudget } from './budget.ts';
import { removeMarkers } from './markers.ts';
import { deviceId } from './names.ts';
import { normaliseSample, statePayload } from './normalise.ts';
import { decodeBackfill, decodeMetric, decodeState } from './own-topics.ts';
import { payloadText } from './parse.ts';
import { orderSamples } from './samples.ts';
import { runSteps } from './steps.ts';
import type {
  DeviceName,
  DeviceUpdate,
  InputDecoder,
  InputMessage,
  Observation,
  TimeContext,
  TimeSettler,
} from './types.ts';

export interface DecodeOptions {
  /** The default site, for topics without one. */
  site: string;
  timeZone: string;
  /** Replaces `timeZone` where the zone can change. */
  timeZoneAt?: ((receivedMs: number) => string) | undefined;
  /** The current time, if it may be later than the receive time. */
  nowMs?: number | undefined;
  inputs?: InputDecoder | undefined;
  clocks?: TimeSettler | undefined;
  /** Accounts whose messages may name any device. Default: all. */
  trustedAccounts?: readonly string[] | undefined;
  /** Returns the name for an untrusted account's device of the default site, if it is not to get that account's prefix. */
  sharedName?: ((device: string, message: InputMessage) => string | undefined) | undefined;
  /** Returns the name to store a device under, which differs if another source, such as a bridge, owns its name. Saves nothing. */
  placeOf?: (named: { site: string; device: string }, message: InputMessage) => string;
  /** The names of the fields that a device has. */
  fieldsOf?: TimeContext['fieldsOf'];
  /**
   * Whether to keep a value that normally means an unplugged probe, such as -127 °C, because the user has set a minimum or a calibration
   * scale for the field. By default, such values are removed.
   */
  keepsMarker?: (update: DeviceUpdate, field: string, message: InputMessage) => boolean;
}

/**
 * The topic on which a gateway publishes an empty message to turn off the account's binary sensors whose Home Assistant `off_delay` has
 * expired.
 */
export function offDelayTopic(site: string, account: string): string {
  return `${MESH_ROOT}/${site}/${account}/$off_delay`;
}

const META_LENGTH_MAX = { name: 128, manufacturer: 128, model: 128, software: 64, zigbeeModel: 128 };

/** Turns a message into readings and device state; [] if it has none. Throws a LatticeError if the whole message is invalid. */
export function decodeMessage(message: InputMessage, options: DecodeOptions): DeviceUpdate[] {
  const stated: TimeContext['stated'] = options.clocks && new Map();
  const updates = withBudget(message.topic.length + message.payload.length, () =>
    decodeUpdates(message, options, stated),
  );
  if (stated?.size) options.clocks?.settle(updates, stated, message);
  for (const update of updates)
    if (update.reading) removeMarkers(update.reading, (field) => options.keepsMarker?.(update, field, message));
  return updates.some(({ reading }) => reading?.isListed) ? orderSamples(updates) : updates;
}

function decodeUpdates(message: InputMessage, options: DecodeOptions, stated: TimeContext['stated']): DeviceUpdate[] {
  const { topic, payload, receivedMs, slice } = message;
  const timeZone = options.timeZoneAt?.(receivedMs) ?? options.timeZone;
  const context = {
    timeZone,
    receivedMs,
    nowMs: Math.max(receivedMs, options.nowMs ?? 0),
    fieldsOf: options.fieldsOf,
    stated,
  };
  try {
    const own = parseMeshTopic(topic);
    if (own?.kind === 'state') return decodeState(own, payload, context);
    if (own !== undefined) return own.kind === 'backfill' ? runSteps(decodeBackfill(own, payload, context), slice) : [];
    if (topic.startsWith(`${MESH_ROOT}/`) && !message.isOffDelay) {
      const account = payload.length === 0 && options.inputs && topic.split('/').slice(3, -1).join('/');
      if (!account || topic !== offDelayTopic(options.site, account)) return decodeFreeTopic(message, context);
      return decodeUpdates({ ...message, account, isOffDelay: true }, options, stated);
    }
    const account = plainAccount(message.account);
    const storedAs = (named: DeviceName): { site: string; device: string } => {
      const source = sourceOf(named, message, options);
      return { site: source.site, device: options.placeOf?.(source, message) ?? source.device };
    };
    const plain = account === message.account ? message : { ...message, account };
    const observations = options.inputs?.(plain, storedAs, (named) => options.fieldsOf?.(storedAs(named)) ?? []);
    if (observations === undefined) throw new LatticeError('TOPIC_INVALID', `No input decodes the topic ${topic}.`);
    return observations.map((observation) => updateOf(observation, message, options, context));
  } catch (cause) {
    throw cause instanceof LatticeError ? cause : new LatticeError('READING_SCHEMA', messageOf(cause), { cause });
  }
}

/** Decodes a `mesh/v1/` topic that ends in a metric name, or whose device name is not a valid id. */
function decodeFreeTopic({ topic, payload, slice }: InputMessage, context: TimeContext): DeviceUpdate[] {
  const [, , site = '', name = '', ...rest] = topic.split('/');
  const source = { site, device: deviceId(name) };
  const plain = [MESH_ROOT, site, name && source.device, ...rest].join('/');
  const kind = parseMeshTopic(plain)?.kind;
  const metric = parseMetricTopic(plain)?.metric;
  const availability = kind === 'availability' && payloadText(payload);
  let updates: DeviceUpdate[];
  if (kind === 'state') updates = decodeState(source, payload, context);
  else if (kind === 'backfill') updates = runSteps(decodeBackfill(source, payload, context), slice);
  else if (availability === 'online' || availability === 'offline') updates = [{ ...source, availability }];
  else if (metric !== undefined) updates = decodeMetric(source, metric, payload, context);
  else throw new LatticeError('TOPIC_INVALID', `${topic} is not a Lattice topic.`);
  return name === source.device
    ? updates
    : updates.map((update) => ({ ...update, input: 'lattice', label: labelOf(name) }));
}

/** Returns the site and device to store under. An untrusted account writes only as itself, as `account.name` or under a `sharedName`. */
function sourceOf(named: DeviceName, message: InputMessage, options: DecodeOptions): { site: string; device: string } {
  const account = plainAccount(message.account);
  const isTrusted = account === '' || (options.trustedAccounts?.includes(account) ?? true);
  const site = deviceId(named.site ?? options.site);
  if (isTrusted || (named.device === account && site === options.site)) return { site, device: deviceId(named.device) };
  const shared = site === options.site ? options.sharedName?.(named.device, message) : undefined;
  return { site, device: shared ?? prefixedName(account, named.device) };
}

function updateOf(
  observation: Observation,
  message: InputMessage,
  options: DecodeOptions,
  context: TimeContext,
): DeviceUpdate {
  const { device: name, input, address, route, isOnlyIfKnown, availability, basis } = observation;
  const { site, device } = sourceOf(observation, message, options);
  if (observation.isRepeat) return { site, device, input, isRepeat: true };
  const label = device === name ? undefined : labelOf(name);
  const meta = observation.meta && metaOf(observation.meta);
  const toPayload = (): string => statePayload({ time: observation.time, ...observation.values }, observation.units);
  try {
    return {
      site,
      device,
      input,
      rule: observation.rule,
      label,
      address,
      route,
      isOnlyIfKnown,
      availability,
      meta,
      toPayload,
      basis,
      reading: normaliseSample(observation, context),
    };
  } catch (error) {
    if (!(error instanceof LatticeError)) throw error;
    return { site, device, input, label, availability, meta, toPayload, error };
  }
}

function labelOf(name: string): string | undefined {
  return name.slice(0, META_LENGTH_MAX.name) || undefined;
}

function metaOf(meta: NonNullable<Observation['meta']>): DeviceUpdate['meta'] {
  const reportIntervalMs =
    meta.reportIntervalMs && deviceMetaSchema.shape.reportIntervalMs.parse(meta.reportIntervalMs);
  const valid: DeviceUpdate['meta'] = reportIntervalMs ? { reportIntervalMs } : {};
  for (const key of ['name', 'manufacturer', 'model', 'software', 'zigbeeModel'] as const) {
    const text = meta[key];
    if (typeof text === 'string' && text !== '') valid[key] = text.slice(0, META_LENGTH_MAX[key]);
  }
  return valid;
}
