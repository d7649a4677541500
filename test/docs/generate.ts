import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Command } from 'commander';
import { httpSurfaceOf } from '../compatibility/surface.ts';
import { ENTRY } from '../support/mesh.ts';
import { cliPage, errorsPage } from './reference/cli.ts';
import { configurationPage } from './reference/configuration.ts';
import { httpPage, openApiFiles } from './reference/http-api.ts';
import { metricsPage } from './reference/metrics.ts';
import { mqttPage } from './reference/mqtt.ts';
import { sensorsPage } from './reference/sensors.ts';

const { check } = new Command('npm run docs --')
  .description('Generate docs/reference from the source. Starts a temporary mesh to list its routes and metrics.')
  .option('--check', 'write nothing, and fail if a file is out of date')
  .parse()
  .opts();

const served = await httpSurfaceOf(ENTRY);
const files = {
  'configuration.md': configurationPage(),
  'cli.md': cliPage(),
  'errors.md': errorsPage(),
  'metrics.md': metricsPage(served.metrics),
  'mqtt.md': mqttPage(),
  'sensors.md': sensorsPage(),
  'http-api.md': httpPage(served.routes),
  ...(await openApiFiles()),
};

for (const [name, text] of Object.entries(files)) {
  const file = new URL(`../../docs/reference/${name}`, import.meta.url);
  if (existsSync(file) && readFileSync(file, 'utf8') === text) continue;
  if (check) {
    console.error(`docs/reference/${name} is out of date. Run: npm run docs`);
    process.exitCode = 1;
  } else {
    mkdirSync(new URL('.', file), { recursive: true });
    writeFileSync(file, text);
    console.log(`Wrote docs/reference/${name}`);
  }
}
