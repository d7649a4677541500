import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { runAsUser } from '../support/installed-package.ts';
import { ROOT } from '../support/mesh.ts';

/** Runs the tools of a user's project on the package that is installed in `project`, on the user's Node.js. */
export function describeUserTools(project: string): void {
  const folder = join(project, 'tools');
  const run = (...args: string[]) => runAsUser(folder, process.execPath, ...args);

  describe("a user's tools", () => {
    beforeAll(() => {
      mkdirSync(join(folder, 'node_modules'), { recursive: true });
      symlinkSync(join(ROOT, 'node_modules/vitest'), join(folder, 'node_modules/vitest'));
    });

    test("type-check and run the manual's test of a throwaway site", async () => {
      const [, example] = /```ts\n(.*?)```/s.exec(readFileSync(join(ROOT, 'docs/test-site.md'), 'utf8'))!;
      writeFileSync(join(folder, 'site.test.mts'), example!);
      cpSync(join(project, 'node_modules/lattice-mesh/library/examples/greenhouse.ts'), join(folder, 'greenhouse.ts'));
      const compilerOptions = {
        module: 'preserve',
        strict: true,
        noEmit: true,
        allowImportingTsExtensions: true,
        skipLibCheck: true,
      };
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.mts'] }));
      const tsc = runAsUser(folder, process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'));
      expect(await tsc.catch((error) => error)).toEqual({ stdout: '', stderr: '' });
      const { stdout } = await run('node_modules/vitest/vitest.mjs', 'run', '--reporter=tap-flat');
      expect(stdout).toMatch(/^ok 1 .*waters a dry bed/m);
    });

    test('bundle the library with esbuild, as CommonJS and as an ES module [full]', async () => {
      writeFileSync(
        join(folder, 'app.js'),
        `import { connect, history, subscribe } from 'lattice-mesh';
        export async function main({ login, addDevice }, name) {
          const readings = await subscribe({ ...login, url: login.wsUrl, devices: [name] });
          const device = await connect(await addDevice(name));
          const { warnings } = await history(login);
          await device.record({ level: 7 });
          for await (const { values } of readings) return device.close().then(() => ({ warnings, values }));
        }`,
      );
      const esbuild = ['exec', '--yes', '--prefer-offline', '--', 'esbuild@0.28.2', '--bundle', '--platform=node'];
      await runAsUser(folder, 'npm', ...esbuild, 'app.js', '--outfile=bundle.cjs');
      await runAsUser(folder, 'npm', ...esbuild, 'app.js', '--outfile=bundle.mjs', '--format=esm');
      const script = `import { startSite } from 'lattice-mesh/testing';
        import cjs from './bundle.cjs';
        import * as esm from './bundle.mjs';
        const site = await startSite();
        console.log(JSON.stringify(await Promise.all([cjs.main(site, 'a'), esm.main(site, 'b')]).finally(site.stop)));`;
      const { stdout, stderr } = await run('--input-type=module', '-e', script);
      const result = { warnings: [], values: { level: 7 } };
      expect([JSON.parse(stdout), stderr]).toEqual([[result, result], '']);
    });
  });
}
