import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, expect, it } from 'vitest';
import biome from '../../biome.json' with { type: 'json' };
import { OFFLINE_CALLERS, reachesIntoPart, reachesThroughException, USERS_OF_PARTS } from './clients.ts';
import { cyclicImports, importsOf, ROOT, sourceImports } from './imports.ts';
import { layerViolation } from './layers.ts';
import { linesNamingReleases } from './release-names.ts';

function expandBraces(glob: string): string[] {
  const braces = /\{([^{}]*)\}/.exec(glob);
  return braces ? braces[1]!.split(',').flatMap((choice) => expandBraces(glob.replace(braces[0], choice))) : [glob];
}

describe('the source tree', () => {
  it('is what the import checks read', () => {
    expect(sourceImports()).toContainEqual({ from: 'broker/index.ts', to: 'broker/main.ts' });
  });

  it('has no feature that reaches into the engine of alerts, automations or notifications', () => {
    const featureOf = (path: string) => /^gateway\/features\/([\w-]+)\//.exec(path)?.[1];
    const [guarded, entries] = [
      /^(?:alerts|automations|notifications)$/,
      /features\/\w+\/(?:index|feature|facts|core\/index)\.ts$/,
    ];
    const imports = sourceImports().filter(
      ({ from, to }) => guarded.test(featureOf(to) ?? '') && (featureOf(from) ?? featureOf(to)) !== featureOf(to),
    );
    expect(imports.filter(({ to }) => !entries.test(to))).toEqual([]);
    const users = globSync('gateway/features/*/**/*.ts', { cwd: ROOT }).filter((file) =>
      /(?:service[!?]?|alerts(?:\(\)[!?])?|Service)(?:\.engine|\['engine'\])/.test(
        readFileSync(join(ROOT, file), 'utf8'),
      ),
    );
    expect(new Set(users.map(featureOf))).toEqual(new Set(['alerts']));
  });

  // Needed because Biome silently skips a rule whose folder was moved.
  it('has a file for every path that a lint rule names', () => {
    const globs = biome.overrides.flatMap(({ includes }) => includes).flatMap(expandBraces);
    const matches = (glob: string) => globSync(glob.replace(/^!/, ''), { cwd: ROOT, exclude: ['node_modules'] });
    expect(globs.filter((glob) => matches(glob).length === 0)).toEqual([]);
  });
});

describe('the import checks', () => {
  it.each([
    "import type { A } from '../a/other.ts';",
    "export { a } from '../a/other.ts';",
    "import '../a/other.ts';",
    "await import(\n  '../a/other.ts'\n);",
  ])('find a cycle closed by %j', (source) => {
    const forward = { from: 'part/a/deep/one.ts', to: 'part/b/one.ts' };
    expect(cyclicImports([forward])).toEqual([]);
    expect(cyclicImports([forward, ...importsOf('part/b/two.ts', source)])).toHaveLength(2);
    const fromSibling = { from: 'part/a/other.ts', to: 'part/a/two.ts' };
    expect(cyclicImports([fromSibling, ...importsOf('part/a/two.ts', source)])).toHaveLength(2);
  });

  it.each([
    ['gateway/cluster/a.ts', undefined],
    ['gateway/devices/a.ts', 'gateway/devices is not below gateway/jobs'],
    ['gateway/api/a.ts', 'gateway/api is not below gateway/jobs'],
    ['gateway/unlisted/a.ts', 'gateway/unlisted has no layer'],
  ])('check the layer of %s', (to, violation) => {
    expect(layerViolation({ from: 'gateway/jobs/a.ts', to })).toBe(violation);
  });
});

describe('the check of the command line and the console', () => {
  const verdicts = (from: string, statement: string, to: string): boolean[] =>
    importsOf(from, statement.replace('PATH', `'${relative(dirname(from), to)}'`)).map(reachesIntoPart);

  it.each([
    ['cli/commands/alert/a.ts', 'import { a } from PATH;', 'gateway/index.ts'],
    ['cli/commands/alert/a.ts', 'import type { A } from PATH;', 'server/messages.ts'],
    ['cli/commands/store/a.ts', 'const { a } = await import(PATH);', 'store/main.ts'],
    ['cli/clients/a.ts', 'export { a } from PATH;', 'broker/index.ts'],
    ['cli/commands/grafana/a.ts', 'import { a } from PATH;', 'dashboards/grafana/setup.ts'],
    ['dashboards/console/a.ts', 'type A = import(PATH).A;', 'server/messages.ts'],
  ])('refuses in %s: %s of %s', (...edge) => expect(verdicts(...edge)).toEqual([true]));

  it.each([
    ['cli/commands/alert/a.ts', 'core/version.ts'],
    ['cli/commands/grafana/a.ts', 'dashboards/grafana/index.ts'],
    ['cli/commands/serve/a.ts', 'server/folder.ts'],
    ['cli/offline/restore/a.ts', 'gateway/index.ts'],
  ])('lets %s import %s', (from, to) => expect(verdicts(from, 'import { a } from PATH;', to)).toEqual([false]));

  it.each([
    ['cli/commands/alert/a.ts', 'cli/offline/store/remote.ts', true],
    ['cli/clients/a.ts', 'cli/commands/serve/serve.ts', true],
    ['cli/commands/time/set.ts', 'cli/commands/time/serve.ts', true],
    ['cli/commands/time/command.ts', 'cli/commands/time/serve.ts', false],
    ['cli/commands/status/command.ts', 'cli/offline/status/status.ts', false],
  ])('judges whether %s may import the exempt %s', (from, to, isRefused) => {
    expect(reachesThroughException({ from, to })).toBe(isRefused);
  });

  it('exempts only paths that exist', () => {
    const callers = Object.values(OFFLINE_CALLERS).flatMap((paths) => paths.map((path) => `cli/commands/${path}`));
    expect([...USERS_OF_PARTS, ...callers].filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  });
});

describe('the check for names of releases', () => {
  it.each(['// Absent up to 0.5.0.', "'needs Lattice 0.7'", '// An older gateway omits it.', '// As in 0.12.0, which'])(
    'refuses %j',
    (line) => expect(linesNamingReleases(`first\n${line}`)).toEqual([2]),
  );

  it.each(["'127.0.1.0'", "'0.1.0.0/8'", 'const share = 0.5;', '// Format 1 has no era.'])('accepts %j', (line) =>
    expect(linesNamingReleases(line)).toEqual([]),
  );
});
