import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { forgetDevices } from '../../../core/site/accounts/index.ts';
import { allDevices } from '../../clients/device-view.ts';
import { eventually } from '../../clients/eventually.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { editAccounts } from '../../offline/accounts/brokers.ts';
import { removeExamples } from '../up/demo-examples.ts';
import { removeCooling } from '../up/demo-site.ts';

/** How long to retry the removal. It must exceed the minute for which a killed demo's devices still count as running. */
const TIMEOUT_MS = 90_000;

/** Removes the simulated devices and the demo's settings, but no readings. Can be repeated. Returns a text for the user. */
export function removeDemo(data: string, signal: AbortSignal): Promise<string> {
  const remove = async (): Promise<string> => {
    const { devices, running } = await callSite({ data }, DEVICES.removeSimulated, { body: { dryRun: true } });
    if (running)
      throw new LatticeError('REFUSED_FOR_SAFETY', 'Simulated devices are online; stop the simulator first.');
    const isSimulated = (device = ''): boolean => devices.includes(device);
    await removeCooling(data, isSimulated);
    await removeExamples(data, isSimulated);
    const [shim] = await allDevices({ data }, { names: 'this-machine' });
    if (shim?.account === 'derived') await editAccounts(data, (editor) => forgetDevices(editor, [shim.device]), {});
    if (devices.length === 0) return 'There are no simulated devices.';
    // Removes the devices last, since their "simulated" mark is what identifies the demo's settings.
    await callSite({ data }, DEVICES.removeSimulated, { body: {} });
    const deletion = pasteableCommand(data)("data delete --device 'demo-*'");
    return `Removed the demo and ${devices.length} simulated devices. Their readings stay. To delete the farm's:\n  ${deletion}`;
  };
  return eventually(() => (signal.aborted ? '' : remove()), TIMEOUT_MS, 500);
}
