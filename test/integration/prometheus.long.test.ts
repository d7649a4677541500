import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { connect, json, type Login } from '../server/served-node.ts';
import { freePort } from '../support/free-port.ts';
import { TestNode } from '../support/in-process/index.ts';
import { ROOT } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers } from '../support/peers.ts';

const DOCUMENTED = /```yaml external\n(.*?)```/s.exec(readFileSync(join(ROOT, 'docs/grafana.md'), 'utf8'))?.[1];

describeWithPeers('Prometheus', ['prometheus'], () => {
  it('scrapes calibrated values as documented, and sees a probe and then its device expire', async () => {
    const node = await TestNode.prepare();
    onTestFinished(() => node.destroy());
    await node.up();
    const url = new URL('/metrics/readings', node.endpoints.gateways[0]?.http);
    const reader = await json(node, 'user add prometheus --role reader');

    const config = parse(DOCUMENTED ?? '');
    const [job] = config.scrape_configs;
    job.basic_auth.password_file = join(node.dataDir, 'prometheus-password');
    job.static_configs[0].targets = [url.host];
    // The shortest default expiry is three minutes; test/gateway/devices/live-state/freshness.test.ts covers that rule.
    Object.assign(job, { scrape_interval: '250ms', params: { maxAgeS: ['2'] } });
    job.scrape_timeout = job.scrape_interval;
    writeFileSync(job.basic_auth.password_file, `${reader.password}\n`);
    writeFileSync(join(node.dataDir, 'prometheus.yml'), stringify(config));
    const address = `127.0.0.1:${await freePort()}`;
    const prometheus = spawn(
      'prometheus',
      [`--web.listen-address=${address}`, '--config.file=prometheus.yml', '--storage.tsdb.path=tsdb'],
      {
        cwd: node.dataDir,
        stdio: 'ignore',
      },
    );
    const exited = once(prometheus, 'exit');
    onTestFinished(async () => {
      prometheus.kill('SIGKILL');
      await exited;
    });
    /** A failed scrape also makes series stale, so it gives no result here. */
    const scraped = async (): Promise<Record<string, number>> => {
      const query = encodeURIComponent('{__name__=~"up|lattice_sensor_.+|lattice_device_last_seen.+"}');
      const { data } = await (await fetch(`http://${address}/api/v1/query?query=${query}`)).json();
      return Object.fromEntries(
        data.result.map(({ metric, value }: { metric: Record<string, string>; value: string[] }) => [
          [metric['__name__'], metric['device'], metric['location']].join(' ').trim(),
          Number(value[1]),
        ]),
      );
    };

    const device = await json(node, 'device add freezer');
    const statusFor = async (login?: Login): Promise<number> =>
      (await fetch(url, { headers: login ? { authorization: basicAuthHeader(login.username, login.password) } : {} }))
        .status;
    expect([await statusFor(), await statusFor(device), await statusFor(reader)]).toEqual([401, 401, 200]);
    const client = await connect(node, device);
    let reading: object = { temperature: -18, humidity: 45, energy: 2 };
    const publishing = setInterval(() => client.publish('mesh/v1/home/freezer/state', JSON.stringify(reading)), 200);
    onTestFinished(async () => {
      clearInterval(publishing);
      await client.endAsync(true);
    });
    await json(node, 'device set freezer --location "Kühl\\raum"');
    await patiently(() => json(node, 'metric set freezer temperature --offset -0.5'));

    const of = (name: string): string => `lattice_${name} freezer "Kühl\\raum"`;
    const always = { up: 1, [of('device_last_seen_timestamp_seconds')]: expect.closeTo(Date.now() / 1_000, -3) };
    const temperature = { [of('sensor_temperature_celsius')]: -18.5 };
    const others = { [of('sensor_humidity_ratio')]: 0.45, [of('sensor_energy_joules_total')]: 7_200_000 };
    await patiently(async () => expect(await scraped()).toEqual({ ...always, ...temperature, ...others }));
    reading = { temperature: -18, energy: null };
    await patiently(async () => expect(await scraped()).toEqual({ ...always, ...temperature }));
    clearInterval(publishing);
    await patiently(async () => expect(await scraped()).toEqual(always));
  });
});
