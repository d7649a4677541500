import { expect, it } from 'vitest';
import { machineBoot } from '../../core/base/files/index.ts';
import { shimConfigSchema } from '../../firmware-shim/config.ts';
import { prepareUplink } from '../../firmware-shim/prepare-uplink.ts';

it("takes the machine's boot id if the sensors' root has none", async () => {
  const config = shimConfigSchema.parse({
    device: 'pi',
    dataDir: '/data',
    brokers: ['mqtt://127.0.0.1'],
    sysfsRoot: import.meta.dirname,
  });
  expect((await prepareUplink(config)).osBootId).toBe(await machineBoot());
});
