import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import {
  BRIDGED_NAMES_ACCOUNT,
  type BridgedName,
  deviceKey,
  LOCAL_SOURCE,
  meshTopic,
  separateName,
  sourceName,
} from '../../../core/protocol/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { changeAccount } from '../../admin/index.ts';
import { brokersOf } from '../../config.ts';
import { CLAIMS } from '../../pipeline/ingest/index.ts';
import { defineFeature, type Finding, type Needs, type Running } from '../../wiring/index.ts';

const SETTLE_MS = 100;
const RETRY_MS = 2_000;
const FAILURES_MAX = 5;
const LISTED_MAX = 5;

const NEEDS = ['authenticator', 'broker', 'claims', 'declarations', 'devices', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Reports device names that two sources, such as two bridges, both use, and sends the brokers the names that tell those devices apart. */
export const bridgedNames = defineFeature({ name: 'bridged-names', needs: NEEDS, start });

function start(own: Given): Running {
  const { config, clock, claims, devices, state } = own;
  const { directory } = own.authenticator;
  const all = () =>
    [...claims.keys].sort().flatMap((key) => {
      const [site = '', device = ''] = key.split('/');
      return claims.of(key).map((claim) => ({
        ...claim,
        key,
        site,
        device,
        name: claim.isSeparate ? separateName(claim.source, device) : device,
      }));
    });
  let [failures, cause] = [0, ''];
  let separate: ReturnType<typeof all> = [];
  const send = new OnDemandTimer(clock, SETTLE_MS, async () => {
    const listed = all();
    separate = listed.filter(({ isSeparate }) => isSeparate);
    if (state.shared.isCatchingUp) return retry.arm();
    const names = listed
      .filter(
        ({ isSeparate, source, device }) => isSeparate || (source !== LOCAL_SOURCE && directory.records.has(device)),
      )
      .map(({ source, key, name }): BridgedName => [source, key, name]);
    const updatedMs = Math.max(Math.round(clock.wallMs()), directory.updatedMs(BRIDGED_NAMES_ACCOUNT) + 1);
    const record = { role: 'client' as const, isRemoved: true, revocations: [], updatedMs, names };
    try {
      if (!isDeepStrictEqual(names, directory.records.get(BRIDGED_NAMES_ACCOUNT)?.['names'] ?? []))
        await changeAccount({ ...config, brokers: brokersOf(config.broker) }, BRIDGED_NAMES_ACCOUNT, record);
      failures = 0;
    } catch (error) {
      [failures, cause] = [failures + 1, messageOf(error)];
      retry.arm();
    }
  });
  const retry: OnDemandTimer = new OnDemandTimer(clock, RETRY_MS, () => send.arm());

  // When two devices share a name, one keeps it and the other is renamed. Until the brokers learn of the rename, live views show the
  // renamed device's values under the shared name. To correct them, `restore` republishes the values of the device that kept the name.
  const overwritten = new Map<string, { site: string; device: string }>();
  const restore = new OnDemandTimer(clock, SETTLE_MS, () => {
    for (const { site, device } of overwritten.values()) {
      const values = devices.entryIn(site, devices.nameOf(device, site))?.metrics;
      if (values)
        own.broker.send(meshTopic(site, device, 'decoded'), Buffer.from(JSON.stringify({ readings: 0, values })));
    }
    overwritten.clear();
  });
  claims.onSeparated = (wanted) => {
    overwritten.set(deviceKey(wanted.site, wanted.device), wanted);
    restore.arm();
  };
  own.declarations.follow(CLAIMS, (scope) => {
    claims.noteChanged(scope);
    send.arm();
  });
  directory.onChange((name) => claims.keys.has(deviceKey(config.site, name)) && send.arm());

  const findings = (): Finding[] => {
    const open = separate.filter(
      ({ site, name }) => devices.nameOf(name, site) === name && devices.entryIn(site, name),
    );
    const code = 'DEVICE_NAME_SHARED';
    const found = open.slice(0, LISTED_MAX).map(({ site, source, device, name, heldUntilMs }) => {
      const values = {
        name: device,
        source: source === LOCAL_SOURCE ? 'a local client' : `the bridge ${sourceName(source)}`,
        until: heldUntilMs ? new Date(heldUntilMs).toISOString() : '',
      };
      const advice = ` Name it with \`lattice device rename ${name} NAME\`; if both are one device, run \`lattice device merge ${device} ${name} --keep old\`.`;
      return findingOf(code, { site, storedAs: name }, values, advice);
    });
    if (open.length > LISTED_MAX)
      found.push(findingOf(code, { aspect: 'more-names' }, { count: open.length - LISTED_MAX }));
    if (failures >= FAILURES_MAX) found.push(findingOf(code, { aspect: 'names-unsent' }, { cause }));
    return found;
  };
  return { findings, stop: () => [send.cancel(), retry.cancel(), restore.cancel()] };
}
