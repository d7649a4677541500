import { forgetDevices } from '../../../core/accounts/index.ts';
import { io } from '../../../core/command/io.ts';
import { count } from '../../../core/command/output.ts';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { delay } from '../../../core/time/index.ts';
import { DIALECTS } from '../../../device-sim/firmware/index.ts';
import { deviceIds, type Scenario } from '../../../device-sim/index.ts';
import { AccountAdmin } from '../../clients/account-admin.ts';
import { allDevices } from '../../clients/device-view.ts';
import { openSite } from '../../clients/site.ts';
import { audited } from '../../offline/audit-log.ts';

/** The topic filters that find a batch's retained messages must fit in one MQTT packet. */
const BATCH_DEVICES = 500;
const OFFLINE_TIMEOUT_MS = 15_000;
const POLL_MS = 250;

/**
 * Removes the devices of stopped fleets whose names were unused when they started. Keeps a name that a real device has taken since. No
 * password is revoked, so the simulator can use the names again.
 */
export async function removeFleets(data: string, fleets: Scenario['fleets']): Promise<void> {
  const dialects = new Map(fleets.flatMap((fleet) => deviceIds(fleet).map((id) => [id, DIALECTS[fleet.dialect]])));
  io().stderr.write('Removing the simulated devices …\n');
  await AccountAdmin.use(data, async (admin) => {
    const kept = await untilOffline(admin, dialects);
    const names = [...dialects.keys()].filter((name) => !kept.has(name));
    const act = { act: DEVICES.removeSimulated.audit, details: { site: admin.site, simulated: names.length } };
    await audited(openSite({ data, json: false }), act, async () => {
      for (let at = 0; at < names.length; at += BATCH_DEVICES) {
        const batch = names.slice(at, at + BATCH_DEVICES);
        const topics = batch.flatMap((name) => dialects.get(name)?.topics(name).availability ?? []);
        await Promise.all(topics.map((topic) => admin.publish(topic, '', true)));
        await forgetDevices(admin, batch);
      }
    });
    const others = kept.size > 0 ? ` Kept ${[...kept].join(', ')}, no longer marked as simulated.` : '';
    io().stderr.write(
      `Removed ${count(names.length)} simulated ${names.length === 1 ? 'device. Its' : 'devices. Their'} history stays in the store.${others}\n`,
    );
  }).catch((cause: unknown) => {
    throw new LatticeError('UNREACHABLE', `The simulated devices were not removed: ${messageOf(cause)}`, {
      cause,
      remedy: 'Remove them later with `lattice device remove --simulated`.',
    });
  });
}

/** Waits for the `offline` messages, since a late one would restore its device. Returns the names that real devices now have. */
async function untilOffline(admin: AccountAdmin, names: ReadonlyMap<string, unknown>): Promise<Set<string>> {
  const endMs = admin.clock.monotonicMs() + OFFLINE_TIMEOUT_MS;
  for (;;) {
    const own = (await allDevices({ data: admin.endpoints.dataDir }))
      .map((each) => ({ ...each, name: each.ownName ?? each.device }))
      .filter(({ name }) => names.has(name));
    const isBusy = own.some(({ simulated, availability }) => simulated && availability === 'online');
    if (!isBusy || admin.clock.monotonicMs() > endMs)
      return new Set(own.flatMap(({ name, simulated }) => (simulated ? [] : name)));
    await delay(admin.clock, POLL_MS);
  }
}
