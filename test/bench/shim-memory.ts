import { readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundleShim } from '../../firmware-shim/flash/shim-bundle.ts';
import { RELEASES } from '../compatibility/releases.ts';
import { Machine } from '../integration/machine.ts';
import { releasedShim } from '../support/released-shim.ts';
import { Switch } from '../support/switch.ts';
import { siteCertificate } from '../support/tls-front.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';

const HELP = `The shim's memory beside that of an earlier commit: connected, after finding its site by mDNS, and while searching in vain.

Usage: npm run bench -- shim-memory [--against COMMIT] [--minutes N] [--json]

All run at once in network namespaces, which need root, with a card's service flags, TLS, OTA updates and a real node. Each figure is the mean
resident memory in the second half of the run. Exits with 1 if one has grown by more than 5%.

  --against COMMIT  default: the last release
  --minutes N       default: 3`;

const GROWTH_PERCENT_MAX = 5;
const options = readOptions(HELP, { against: TEXT, minutes: TEXT });
const halfS = wholeNumber('minutes', options.minutes, 3) * 30;
const unit = readFileSync(new URL('../../firmware-shim/flash/card/lattice-shim.service', import.meta.url), 'utf8');
const flags = /^ExecStart=\S+ (.*) \S+shim\.mjs/m.exec(unit)?.[1];
const environment = unit.match(/(?<=^Environment=).*/gm)?.join(' ');

await runIn(tmpdir(), 'shim-memory', async (folder) => {
  const before = releasedShim(options.against ?? (Object.values(RELEASES).at(-1) as string));
  const now = join(folder, 'shim.mjs');
  writeFileSync(now, await bundleShim());
  const [lan, node] = [new Switch(), new Machine(1)];
  try {
    await lan.plug(node.namespace, 'eth0', '10.1.0.1/24');
    const pi = await lan.machine('10.1.0.100/24');
    await node.serve('--listen', '0.0.0.0');
    const [ca, absentCa] = [await node.shell('lattice ca export'), (await siteCertificate()).ca];
    const releaseKey = (await node.shell('lattice artifact key')).trim();
    const start = async (device: string, program: string, host: number, pem: string, awaited: string) => {
      const { username, password } = JSON.parse(await node.shell(`lattice device add ${device} --json`));
      const path = join(folder, device);
      const brokers = [`mqtts://10.1.0.${host}:1883`];
      const config = { device, username, password, brokers, buffer: { wear: 'low' }, updates: { keys: [releaseKey] } };
      writeFileSync(`${path}.crt`, pem);
      writeFileSync(`${path}.yaml`, JSON.stringify({ ...config, dataDir: path, caFile: `${path}.crt` }));
      const shim = pi.start(
        'sh',
        '-c',
        `echo $$; exec env -i ${environment} ${process.execPath} ${flags} ${program} --config ${path}.yaml`,
      );
      await shim.printed(awaited);
      return { status: `/proc/${Number.parseInt(shim.stdout, 10)}/status`, mib: 0 };
    };
    const shims = await Promise.all([
      start('old-online', before, 1, ca, '"connected"'),
      start('old-offline', before, 9, absentCa, 'no connection'),
      start('online', now, 1, ca, '"connected"'),
      start('found', now, 9, ca, '"connected"'),
      start('searching', now, 9, absentCa, 'mDNS'),
    ]);
    await sleep(halfS * 1_000);
    for (let second = 0; second < halfS; second++, await sleep(1_000))
      for (const shim of shims)
        shim.mib += Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(shim.status, 'utf8'))?.[1]) / 1_024 / halfS;
    const [oldOnline, oldOffline, online, found, searching] = shims;
    for (const [name, { mib: beforeMib }, { mib }] of [
      ['connected', oldOnline, online],
      ['after a discovery', oldOnline, found],
      ['offline and searching', oldOffline, searching],
    ] as const) {
      const percent = (mib / beforeMib - 1) * 100;
      const text = `${name}: ${beforeMib.toFixed(1)} MiB before, ${mib.toFixed(1)} MiB now (${percent.toFixed(1)}%)`;
      process.stdout.write(`${options.json ? JSON.stringify({ case: name, beforeMib, mib, percent }) : text}\n`);
      if (!(percent <= GROWTH_PERCENT_MAX)) process.exitCode = 1;
    }
  } finally {
    await Promise.all([lan.destroy(), node.destroy()]);
  }
});
