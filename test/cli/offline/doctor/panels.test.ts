import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { checkPanelQueries } from '../../../../cli/offline/doctor/panels.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';
import { influx3Fault } from '../../../dashboards/support/influx3-rules.ts';
import { tempFolder } from '../../../store/servers.ts';
import { servePages } from '../../../support/page-server.ts';

async function check(settings: object, refuse: (query: string) => string | undefined) {
  const url = await servePages({
    '/query': (form) => ({ results: [{ statement_id: 0, error: refuse(String(form.get('q'))) }] }),
  });
  const folder = tempFolder();
  onTestFinished(() => folder.remove());
  writeFileSync(join(folder.path, 'settings.yaml'), JSON.stringify({ gateway: { store: { url, ...settings } } }));
  const endpoints = { site: 'home', username: 'u', password: 'p', store: { url, db: 'lattice', ...settings } };
  return checkPanelQueries(folder.path, endpoints as Endpoints, systemClock);
}

const INFLUX3 = { driver: 'influx', bucket: 'lattice' };

it('passes on InfluxDB 3', async () => {
  expect(await check(INFLUX3, influx3Fault)).toEqual({ isChecked: true, fault: undefined });
});

it.each([
  [{}, 'lattice_value', 'panel "Last"'],
  [INFLUX3, 'ORDER BY time DESC', 'panel "Latest readings"'],
  [INFLUX3, 'SHOW FIELD KEYS', 'variable "metric"'],
])('with the store %j that refuses %s, names the %s', async (settings, refused, name) => {
  const { fault } = await check(settings, (query) => (query.includes(refused) ? 'not implemented' : undefined));
  expect(fault).toBe(`the Device dashboard's ${name} fails: not implemented`);
});

it('does not check a write-only store', async () => {
  expect(await check({ driver: 'line-protocol' }, () => 'no')).toEqual({ isChecked: false });
});
