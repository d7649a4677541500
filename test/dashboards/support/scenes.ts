import { execFileSync } from 'node:child_process';
import { existsSync, renameSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { vi } from 'vitest';
import { type Range, ZONE } from './grafana-view.ts';

const VERSION = '9.2.2';
const PEERS = ['data', 'ui', 'runtime', 'schema', 'i18n', 'e2e-selectors'].map((name) => `@grafana/${name}@13.2.3`);
const FOLDER = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'lattice-tests', `scenes-${VERSION}`);
const require = createRequire(join(FOLDER, 'index.js'));

/** Loads @grafana/scenes and the browser globals that it needs. With its peers it takes 500 MB, so it is installed on first use. */
export function loadScenes(): void {
  if (!existsSync(FOLDER)) {
    const packages = [`@grafana/scenes@${VERSION}`, ...PEERS, 'jsdom@26'];
    execFileSync('npm', ['install', '--prefix', `${FOLDER}.part`, '--ignore-scripts', '--no-audit', ...packages]);
    renameSync(`${FOLDER}.part`, FOLDER);
  }
  const { window } = new (require('jsdom').JSDOM)('', { url: 'http://localhost/' });
  window.matchMedia = () => ({ addEventListener() {} });
  window.IntersectionObserver = class {};
  for (const name of Object.getOwnPropertyNames(window))
    if (!(name in globalThis) || name === 'CustomEvent') vi.stubGlobal(name, window[name]);
  require.extensions['.css'] = () => {};
  require('@grafana/scenes');
}

/** Resolves a dashboard's variables with Grafana's own code. `ask` stands for the data source. */
export async function openScene(
  dashboard: Dashboard,
  range: Range,
  picks: Record<string, string>,
  ask: (query: string) => Promise<string[]>,
) {
  const {
    CustomVariable,
    QueryVariable,
    SceneCanvasText,
    SceneTimeRange,
    SceneVariableSet,
    sceneGraph,
  } = require('@grafana/scenes');
  const filled = (text: string): string => sceneGraph.interpolate(scene, text);
  const datasource = {
    query() {},
    metricFindQuery: async (query: string) => (await ask(filled(query))).map((text) => ({ text })),
  };
  const variables = (dashboard.templating?.list ?? [])
    .filter(({ type }) => type !== 'datasource')
    .map(({ current, ...model }) => {
      const value = picks[model.name] ?? current?.value ?? '';
      return new (model.type === 'custom' ? CustomVariable : QueryVariable)({ ...model, datasource, value });
    });
  const [from, to] = [range.fromMs, range.toMs].map((ms) => new Date(ms).toISOString());
  const scene = new SceneCanvasText({
    $timeRange: new SceneTimeRange({ from, to, timeZone: ZONE.name }),
    $variables: new SceneVariableSet({ variables }),
  });
  const choices: Record<string, string[]> = {};
  for (const variable of variables) {
    await require('rxjs').lastValueFrom(variable.validateAndUpdate());
    choices[variable.state.name] = variable.state.options.map(({ value }: { value: string }) => value);
  }
  return { choices, filled };
}
