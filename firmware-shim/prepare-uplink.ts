import { useEncryption } from '../core/base/encryption/index.ts';
import { machineBoot } from '../core/base/files/index.ts';
import { inputNames } from '../core/device/setup/inputs-config.ts';
import { readDeviceTls } from '../core/device/tls/index.ts';
import type { UplinkDeps } from '../core/device/uplink/index.ts';
import { isTlsUrl } from '../core/net/index.ts';
import { VERSION } from '../core/version.ts';
import type { ShimConfig } from './config.ts';
import { nodeSensorFs } from './sensor-fs.ts';

const BOOT_ID_FILE = 'proc/sys/kernel/random/boot_id';

/** Loads the buffer's encryption key, and returns what the uplink needs to know about this machine. */
export async function prepareUplink(config: ShimConfig): Promise<Pick<UplinkDeps, 'tls' | 'meta' | 'osBootId'>> {
  await useEncryption(config);
  const watched = [...inputNames(config).map((name) => `${name}_status`), ...Object.keys(config.gpio.inputs)];
  return {
    tls: config.brokers.some(isTlsUrl) ? readDeviceTls(config) : undefined,
    meta: {
      name: config.device,
      manufacturer: 'lattice-shim',
      model: `${process.platform} ${process.arch}`,
      software: VERSION,
      source: 'sensor',
      updates: config.updates?.program ?? false,
      hasLeases: true,
      ...(watched.length > 0 && { inputs: watched }),
      ...(config.area === undefined ? {} : { area: config.area }),
    },
    osBootId: (await nodeSensorFs(config.sysfsRoot).read(BOOT_ID_FILE)) ?? (await machineBoot()),
  };
}
