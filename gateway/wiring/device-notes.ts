import { ADMIN_USERNAME } from '../../core/auth/index.ts';
import {
  type DecodeOptions,
  type DeviceMeta,
  deviceKey,
  deviceMetaSchema,
  isCorrecting,
  issuesWithRanges,
  type NormalReading,
  plainAccount,
  SIMULATOR,
  valuesOf,
} from '../../core/protocol/index.ts';
import { guessesUnits } from '../../core/protocol/units/assumed.ts';
import type { Gatherer } from '../analytics/statistics/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import {
  type DecodedPublisher,
  type DeviceRegistry,
  type Discovery,
  keepFirstUnits,
} from '../devices/registry/index.ts';
import type { DeviceNames, EditLog } from '../edits/index.ts';
import type { EditFilter } from '../pipeline/edit-filter.ts';
import type { IntakeOptions } from '../pipeline/ingest/index.ts';

export interface DeviceNotes extends Pick<FleetState, 'noteAvailability' | 'noteMeta' | 'remove'> {
  readonly names?: DeviceNames;
  readonly edits?: EditLog;
  /** Applies deletions, renames and merges to the readings that this gateway writes. */
  readonly filter?: EditFilter;
  readonly gatherer: Pick<Gatherer, 'noteBatch' | 'add' | 'forget'> | undefined;
  readonly state?:
    | Pick<
        FleetState,
        | 'admit'
        | 'budget'
        | 'noteValues'
        | 'saveValuesOf'
        | 'noteFields'
        | 'noteInput'
        | 'clearInput'
        | 'noteOutOfRange'
        | 'devices'
        | 'settings'
        | 'formulas'
        | 'samples'
        | 'unitOf'
      >
    | undefined;
}

interface Parts {
  registry: DeviceRegistry;
  discovery: Discovery;
  decoded: DecodedPublisher;
  devices: DeviceNotes;
  onRemoved?: (site: string, device: string) => void;
  /** Whether devices that an account publishes for, as Zigbee2MQTT does, count against its device quota. False for trusted accounts. */
  isHub?: (account: string) => boolean;
  /** Called with `site/device` for each reading from which fields are dropped because their new metric names would exceed a limit. */
  onFieldsDropped?: (key: string) => void;
}

export function decodeOptionsOf({
  site,
  timeZone,
  accounts,
  trustedAccounts,
}: Pick<GatewayConfig, 'site' | 'timeZone' | 'accounts' | 'trustedAccounts'>): DecodeOptions {
  const operators = accounts.filter(({ role }) => role === 'operator').map(({ username }) => username);
  return {
    site,
    timeZone: timeZone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC',
    trustedAccounts: [...operators, ADMIN_USERNAME, ...trustedAccounts],
  };
}

/** Passes the devices' live state to the registry, Home Assistant's discovery, live views and the CRDT state. */
export function liveStateSink(parts: Parts): IntakeOptions['registry'] {
  const { registry, discovery, decoded, devices } = parts;
  const describe = (site: string, device: string, defaults: { name: string }, part: Partial<DeviceMeta> = {}): void => {
    const known = devices.state?.devices.meta(site, device);
    if (known && Object.entries(part).every(([key, text]) => known[key as keyof DeviceMeta] === text)) return;
    sink.noteMeta(site, device, deviceMetaSchema.parse({ ...defaults, ...known, ...part }));
  };
  const sink: IntakeOptions['registry'] = {
    remove: (site, device) => {
      const known = registry.find(site, device);
      if (known !== undefined && known.input === undefined) discovery.noteRemoved(known);
      registry.remove(site, device);
      parts.onRemoved?.(site, device);
      devices.remove(site, device);
    },
    noteUpdate: (
      { site, device, ownName, input, rule, address, route, isOnlyIfKnown, label, meta, availability, reading },
      { shard, receivedMs, account: marked = '' },
    ) => {
      if (isOnlyIfKnown && !(devices.state ? devices.state.devices.get(site, device) : registry.find(site, device)))
        return;
      const account = plainAccount(marked);
      if ((input ?? reading) && account !== device && parts.isHub?.(account) && !registry.find(site, device))
        devices.state?.budget.admitDevice(deviceKey(site, device), account);
      if (input ?? ownName) registry.noteInput(site, device, input, shard);
      // Saves the sender's input and command address, unless another account's device was renamed to the sender's name. Commands for the
      // renamed device would then go to the sender.
      if (input !== undefined && (ownName || !devices.names?.isBorrowed(device)))
        devices.state?.noteInput(site, device, input, address, route);
      // The sender was renamed from a plain name to `ACCOUNT.NAME`. A command address saved under that name may be that of ACCOUNT's own
      // device, so clear it.
      else if (ownName && device.includes('.') && !ownName.includes('.')) devices.state?.clearInput(site, device);
      if (meta ?? label) describe(site, device, { name: label ?? device }, meta);
      if (availability !== undefined) sink.noteAvailability(site, device, availability);
      const described = (meta ?? availability) && registry.find(site, device);
      if (described !== undefined) decoded.note(described);
      if (reading === undefined) return;
      // A real device may take over a simulated one's name. The simulator sends a boot id, or else the firmware that its model names.
      const known = reading.boot === undefined ? devices.state?.devices.meta(site, device) : undefined;
      if (known?.manufacturer === SIMULATOR && known.model !== `simulated ${input}`)
        sink.noteMeta(site, device, deviceMetaSchema.parse({ name: label ?? device, ...meta }));
      // First restores the device's saved state, so that after a restart an old reading cannot replace newer values.
      if (reading.timing !== undefined) registry.find(site, device)?.resume(devices.state?.devices.get(site, device));
      if (reading.units)
        keepFirstUnits(
          reading,
          device,
          (field) => devices.state?.unitOf(site, device, field),
          (field) => devices.state?.settings.at(deviceKey(site, device), receivedMs)?.settings.get(field),
        );
      if (!registry.knowsNames(site, device, reading)) {
        const texts = valuesOf({ metrics: {}, unavailable: Object.keys(reading.texts ?? {}) });
        const seenMs = reading.timing === 'history' ? Math.min(reading.tsMs ?? receivedMs, receivedMs) : receivedMs;
        const refused = devices.state?.admit(site, device, { ...texts, ...valuesOf(reading) }, seenMs, account);
        if (refused?.size) parts.onFieldsDropped?.(deviceKey(site, device));
        dropFields(reading, refused);
      }
      const all = issuesWithRanges(reading);
      const settings = all && devices.state?.settings.at(deviceKey(site, device), receivedMs)?.settings;
      // An implausible raw value is not reported once the user has calibrated or limited the metric.
      const issues = settings
        ? all?.filter((issue) => reading.issues?.includes(issue) || !isCorrecting(settings.get(issue.field)))
        : all;
      const convertedFrom = reading.convertedFrom && guessesUnits(input) ? reading.convertedFrom : undefined;
      const ruled = rule === undefined ? undefined : { rule, metrics: reading.metrics };
      if (issues ?? ruled ?? convertedFrom ?? reading.units ?? reading.labels ?? reading.roles ?? reading.states)
        devices.state?.noteFields(site, device, { ...reading, convertedFrom, issues, ruled }, receivedMs);
    },
    fieldsOf: (key) => devices.state?.budget.metricsOf(key) ?? [],
    noteBatch: (batch, from, to) => registry.noteBatch(batch, from, to),
    noteAvailability: (site, device, availability) => {
      registry.noteAvailability(site, device, availability);
      devices.noteAvailability(site, device, availability);
    },
    noteMeta: (site, device, meta) => {
      registry.noteMeta(site, device, meta);
      devices.noteMeta(site, device, meta);
    },
  };
  return sink;
}

function dropFields(reading: NormalReading, reasons: ReadonlyMap<string, string> | undefined): void {
  if (reasons === undefined || reasons.size === 0) return;
  reading.issues ??= [];
  for (const [field, reason] of reasons) {
    delete reading.metrics[field];
    delete reading.texts?.[field];
    reading.issues.push({ field, reason });
  }
  const unavailable = reading.unavailable?.filter((name) => !reasons.has(name));
  reading.unavailable = unavailable?.length === 0 ? undefined : unavailable;
}
