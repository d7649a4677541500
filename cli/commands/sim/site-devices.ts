import { resolve } from 'node:path';
import { io } from '../../../core/command/io.ts';
import { pasteableCommand } from '../../../core/command/pasteable-command.ts';
import { messageOf } from '../../../core/errors/index.ts';
import { meshTopic, SIMULATOR } from '../../../core/protocol/index.ts';
import { deviceIds, type Scenario } from '../../../device-sim/index.ts';
import { AccountAdmin } from '../../clients/account-admin.ts';
import { devicesOf } from '../device/list.ts';

/** Keeps a scenario off the names of the site's real devices, and marks its devices that publish no `meta` of their own. */
export function fitToSite(data: string, scenario: Scenario): Promise<Scenario> {
  return AccountAdmin.use(data, async (admin) => {
    if (scenario.site !== admin.site) return scenario;
    const real = new Set((await devicesOf(admin)).flatMap(({ device, simulated }) => (simulated ? [] : device)));
    const fleets = scenario.fleets.map((given) => {
      const fleet = { ...given };
      while (deviceIds(fleet).some((id) => real.has(id))) fleet.prefix += '-sim';
      if (fleet.prefix !== given.prefix)
        io().stderr.write(`A real device is named like ${given.prefix}-N, so the simulator uses ${fleet.prefix}-N.\n`);
      return fleet;
    });
    for (const fleet of fleets)
      if (fleet.dialect !== 'lattice') await markSimulated(admin, deviceIds(fleet), fleet.dialect);
    return { ...scenario, fleets };
  }).catch((error: unknown) => {
    io().stderr.write(`The names were not compared with the site's devices: ${messageOf(error)}\n`);
    return scenario;
  });
}

export async function markSimulated(admin: AccountAdmin, names: string[], dialect: string): Promise<void> {
  const meta = { manufacturer: SIMULATOR, model: `simulated ${dialect}`, source: 'simulated' };
  const mark = (name: string) =>
    admin.publish(meshTopic(admin.site, name, 'meta'), JSON.stringify({ name, ...meta }), true);
  await Promise.all(names.map(mark));
}

export function printRemovalHint(data: string): void {
  const command = pasteableCommand(resolve(data))('device remove --simulated');
  io().stderr.write(
    `The devices stay on the site, marked as simulated, and fire \`silent\` rules. To remove them: ${command}\n`,
  );
}
