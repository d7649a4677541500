import { expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../../core/base/time/units.ts';
import { readSecrets } from '../../../core/site/local-mesh/index.ts';
import { TestCommand } from '../../support/in-process/command.ts';
import { startSite } from '../../support/in-process/index.ts';

const logsIn = async (link: string): Promise<boolean> =>
  (await fetch(link, { redirect: 'manual' })).headers.has('set-cookie');

it('gives secrets only to a terminal or on request, in links that end after an hour or a restart', async () => {
  const { node, clock } = await startSite();
  const { password, reader, console: first } = node.endpoints;
  const serve = async (isTTY: boolean) => {
    const command = new TestCommand(['serve', '--data', node.dataDir]);
    Object.assign(command.stdout, { isTTY });
    onTestFinished(async () => void (await command.interrupt()));
    await command.prints(/Ctrl-C/);
    return command;
  };
  expect(await logsIn(first)).toBe(true);
  expect(await logsIn(first.replace(/=\w+\./, `=${Math.ceil(clock.wallMs() + 5).toString(36)}.`))).toBe(false);
  expect(await logsIn(first.replace(/=.*/, `=${readSecrets(node.dataDir)?.consoleToken}`))).toBe(false);

  await clock.advance(1_000);
  await node.interrupt();
  const service = await serve(false);
  expect(await logsIn(first)).toBe(false);
  const asked = await node.json('credentials');
  expect(asked).toMatchObject({ username: 'operator', password, reader });
  expect(await node.cli('credentials')).toMatch(new RegExp(`\\?token=.*Password +${password}`, 's'));
  await clock.advance(HOUR_MS - 60_000, { stepMs: 600_000 });
  expect(await logsIn(asked.console)).toBe(true);
  await clock.advance(60_001, { stepMs: 60_000 });
  expect(await logsIn(asked.console)).toBe(false);
  expect(await logsIn((await node.json('credentials')).console)).toBe(true);
  const { stdout, stderr } = await service.interrupt();
  expect(stdout).toContain(' credentials');
  for (const secret of [password, reader?.password, 'token=']) expect(stdout + stderr).not.toContain(secret);

  const terminal = await serve(true);
  expect(terminal.printed.stdout).toContain(password);
  expect(await logsIn(/Console +(\S+)/.exec(terminal.printed.stdout)?.[1] ?? '')).toBe(true);
  await terminal.interrupt();
});
