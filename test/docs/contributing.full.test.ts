import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { ROOT, run, TestMesh } from '../support/mesh.ts';

/** The guide's code blocks that begin with a file's path, and perhaps the declaration that they go into. */
const EXAMPLE = /^ +```ts\n +\/\/ (?<file>\S+\.ts)(?:, in (?<place>\w+))?\n(?<code>[^`]*(?:`[^`]+)*?) +```$/gm;
const IGNORED = ['.git', '.artifacts', 'node_modules', 'dist', 'docs', 'test'];

/** A copy of the source with the guide's examples added. */
function checkoutWithExamples(): string {
  const root = mkdtempSync(join(tmpdir(), 'lattice-contributing-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  for (const name of readdirSync(ROOT))
    if (!IGNORED.includes(name)) cpSync(join(ROOT, name), join(root, name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'));
  const edit = (file: string, change: (text: string) => string): void =>
    writeFileSync(join(root, file), change(readFileSync(join(root, file), 'utf8')));
  const examples = [...readFileSync(join(ROOT, 'CONTRIBUTING.md'), 'utf8').matchAll(EXAMPLE)];
  expect(examples.filter(({ groups }) => groups?.['place'])).toHaveLength(3);
  for (const { file, place, code } of examples.map(({ groups }) => groups as Record<string, string>)) {
    mkdirSync(dirname(join(root, file!)), { recursive: true });
    if (place === undefined) writeFileSync(join(root, file!), code!);
    else
      edit(file!, (text) =>
        text.replace(new RegExp(`(?:const|function) ${place}\\b[^]*?\\n(?=}[;\\n])`), (all) => all + code),
      );
  }
  edit('gateway/features/index.ts', (text) =>
    `import { servicing } from './servicing/feature.ts';\n${text}`.replace('  polling,', 'servicing, polling,'),
  );
  edit('gateway/features/collections.ts', (text) =>
    `import { DUE_DATES } from './servicing/collection.ts';\n${text}`.replace(/\];\n$/, 'DUE_DATES];'),
  );
  return root;
}

it('builds and runs the examples of CONTRIBUTING.md', async () => {
  const root = checkoutWithExamples();
  const mesh = Object.assign(await TestMesh.prepare(), { command: 'serve', entry: join(root, 'lattice.ts') });
  onTestFinished(() => mesh.destroy());
  await mesh.up();
  await mesh.cli('device add pump');
  await mesh.cli('note add pump Oiled');
  const counted = await run(process.execPath, [mesh.entry, 'note', 'count', 'pump', '--data', mesh.dataDir]);
  expect(counted).toEqual({ code: 0, stdout: '1\n', stderr: '' });

  const [url, account] = [`${mesh.endpoints.gateways[0]?.http}/servicing`, mesh.endpoints];
  const body = { device: 'pump', due: '2031-03-29' };
  expect((await gatewayRequest(url, { account, body })).status).toBe(200);
  expect(await (await gatewayRequest(url, { account })).json()).toEqual([body]);
});
