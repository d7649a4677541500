import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { describeWithPeers, PEER_PATH, type Peer } from '../support/peers.ts';
import { WebhookReceiver } from '../support/webhook.ts';

const PEERS: Peer[] = ['collectd', 'mosquitto_pub', '/usr/share/doc/libyajl2', '/usr/share/doc/libcurl3-gnutls'];
const PROBE = 'table-rack.temperature';

/** Runs collectd with the printed settings. Its thermometer is the file `probe` in the folder. */
function startCollectd(folder: string, settings: string, isInPercent = false) {
  const file = join(folder, 'collectd.conf');
  writeFileSync(
    file,
    `BaseDir "${folder}"
Interval 0.5
LoadPlugin load
LoadPlugin memory
LoadPlugin table
<Plugin memory>
  ValuesAbsolute ${!isInPercent}
  ValuesPercentage ${isInPercent}
</Plugin>
<Plugin table>
  <Table "${folder}/probe">
    Instance "rack"
    Separator " "
    <Result>
      Type temperature
      ValuesFrom 0
    </Result>
  </Table>
</Plugin>
${settings}
`,
  );
  const child = spawn('collectd', ['-f', '-C', file], { env: { PATH: PEER_PATH } });
  const closed = once(child, 'close');
  const running = { log: '', stop: async () => void (child.kill('SIGKILL') && (await closed)) };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (running.log += text));
  onTestFinished(running.stop);
  return running;
}

describeWithPeers('collectd', PEERS, () => {
  it.each(['collectd', 'collectd-http'])(
    'as --kind %s alerts through a rename, restarts, a new unit and a new host name, until it is removed',
    async (kind) => {
      const [node, hook] = [await TestNode.start('--listen', '127.0.0.1'), await WebhookReceiver.start()];
      onTestFinished(() => node.destroy().then(() => hook.stop()));
      const measure = (celsius: number) => writeFileSync(join(node.dataDir, 'probe'), `${celsius}\n`);
      const shows = (device: string, wanted: object) =>
        eventually(async () => expect(await node.json(`device show ${device}`), collectd.log).toMatchObject(wanted));
      const notified = (...states: string[]) => eventually(() => expect(hook.states, collectd.log).toEqual(states));
      const [settings = ''] = /Hostname.*<\/Plugin>/s.exec(await node.cli(`device add nas --kind ${kind}`)) ?? [];
      measure(12.5);
      let collectd = startCollectd(node.dataDir, settings);
      await shows('nas', {
        metrics: { [PROBE]: 12.5, 'load.midterm': expect.any(Number) },
        units: { 'memory.used': 'B' },
      });

      await node.cli(`alert add hot --device nas --webhook ${hook.url} --when`, 'any temperature > 30');
      measure(35);
      await notified('firing');

      await node.cli('device rename nas rack --yes');
      measure(36);
      await shows('rack', { metrics: { [PROBE]: 36 } });

      await node.interrupt();
      await node.up('--listen', '127.0.0.1');
      measure(20);
      await notified('firing', 'resolved');

      await collectd.stop();
      collectd = startCollectd(node.dataDir, settings, true);
      await shows('rack', { units: { 'memory.used': 'B', 'memory.used.percent': '%' } });

      await collectd.stop();
      collectd = startCollectd(node.dataDir, settings.replace('Hostname "nas"', 'Hostname "box"'));
      if (kind === 'collectd') await shows('nas.box', { metrics: { [PROBE]: 20 } });
      else await shows('rack', { metrics: { [`box.${PROBE}`]: 20 } });

      await node.cli('alert remove hot');
      collectd.log = '';
      await node.cli('device remove rack --yes');
      await eventually(() => expect(collectd.log).toMatch(/code: 401|mqtt plugin: .*failed/));
      await eventually(async () => expect(await node.cli('device list')).not.toMatch(/nas |rack /));
    },
  );
});
