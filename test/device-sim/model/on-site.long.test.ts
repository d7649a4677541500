import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startSite } from '../../../library/testing.ts';

it("stores an imitating model's history, marks it as simulated, and removes it after an exception", async () => {
  const site = await startSite();
  onTestFinished(() => site.stop());
  const file = join(site.dataDir, 'boiler.ts');
  writeFileSync(
    file,
    `export default { metrics: { temperature: {}, mode: { kind: 'text' } }, settings: { intervalMs: 500 }, start({ name, clock }) {
      const onConnect = () => clock.after(1_000, () => { throw new Error('Burnt out'); });
      return { read: () => ({ temperature: 60, mode: 'a "b", c' }), imitate: { topic: 'boilers/' + name, onConnect } };
    } };`,
  );
  await site.run('input', 'add', 'boilers/{device}');
  const { stderr, exitCode } = await site.run('sim', file, '--history', '1m', '--clean-up').catch((error) => error);
  expect(stderr).toMatch(
    /Stored 1\d\d readings of history.*Removed 1 simulated.*boiler-001, at .*boiler\.ts:2: Burnt out/s,
  );
  expect(exitCode).toBe(1);
  const { stdout } = await site.run('data', 'export', '--device', 'boiler-001', '--from', '1h');
  expect(stdout.split('boiler-001,mode,"a ""b"", c"').length).toBeGreaterThan(120);
  await expect(site.run('sim', file, '--history', '3000d')).rejects.toThrow('the limit is 100,000,000');
});
