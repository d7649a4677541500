import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { startNode } from '../../../support/hub.ts';
import { OPERATOR } from '../../lone-gateway.ts';

const SCRIPT = `
  import { registerHooks } from 'node:module';
  registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });
  const { startGateway } = await import('./gateway/gateway.ts');
  const gateway = await startGateway(JSON.parse(process.argv[1]), {
    clock: (await import('./core/base/time/index.ts')).systemClock,
    random: (await import('./core/base/random/index.ts')).systemRandom(),
    log: (await import('pino')).pino({ level: 'silent' }),
  });
  const headers = { authorization: 'Basic ${btoa(`${OPERATOR.username}:${OPERATOR.password}`)}' };
  for (const path of ['/hub/uplink', '/status']) console.log(path, (await fetch(gateway.detail.http + path, { headers })).status);
  await gateway.stop();
  process.stdout.write('', () => process.exit());
`;

it('loads none of the modules of a hub or an uplink in a gateway that uses neither', async () => {
  const node = await startNode();
  await node.stop();
  const args = ['--input-type=module', '--eval', SCRIPT, JSON.stringify(node.site.config)];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  for (const expected of ['gateway/features/hub/feature.ts', '/hub/uplink 200', '/status 200'])
    expect(stdout).toContain(expected);
  // These files declare the features. The uplink's source.ts has only types and the list of services that it needs.
  expect(
    stdout.match(/\/(core|features)\/(hub|uplink)\/(?!(feature|collection|source|deletions\/routes)\.ts).*/g),
  ).toBeNull();
});
