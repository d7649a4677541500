import { expect, it } from 'vitest';
import { z } from 'zod';
import { brokenLinks, invalidCommands, invalidYaml, missingPaths } from './checks.ts';
import { commandTree } from './command-tree.ts';
import { CONFIG_SCHEMAS, configurationPage } from './reference/configuration.ts';
import { httpPage } from './reference/http-api.ts';
import { metricsPage } from './reference/metrics.ts';
import { mqttPage } from './reference/mqtt.ts';

const fenced = (info: string, body: string): string => `\`\`\`${info}\n${body}\n\`\`\``;
const repositoryWith = (text: string): Map<string, string> =>
  new Map(Object.entries({ 'docs/a.md': text, 'b.md': '# A `b`, c\n## D\n## D\n```sh\n# e\n```', 'src/x/y.ts': '' }));

it('finds broken links and anchors', () => {
  const valid = ['../b.md#a-b-c', '../b.md#d-1', '../src/x', 'https://example.org/x'];
  const broken = ['b.md', '../b.md#e', '../b.md#d-2', '#d'];
  const text = [...valid, ...broken].map((link) => `[text](${link})`).join(' ');
  expect(brokenLinks('docs/a.md', repositoryWith(text))).toEqual(broken);
});

it('finds missing paths', () => {
  const text = '`src/x/y.ts` `src/{x,z}` `src/x/*.ts` `src/w/*.ts` `mesh/v1`';
  expect(missingPaths('docs/a.md', repositoryWith(text))).toEqual(['src/z', 'src/w/*.ts']);
});

it('finds missing source files that are named without a top-level folder', () => {
  const text = '`y.ts` `x/y.ts` `b.md` `*.test.ts` `settings.yaml` `z.ts` `w/y.ts` `x/{y,z}.ts` `c.md`';
  expect(missingPaths('docs/a.md', repositoryWith(text))).toEqual(['z.ts', 'w/y.ts', 'x/z.ts', 'c.md']);
});

it('finds unknown commands, flags and extra arguments', () => {
  const text = [
    fenced('sh', 'lattice up --brokers 1 \\\n  --turbo'),
    fenced('text', '  $ lattice status   an explanation\n  $ lattice time warp'),
    "    lattice pub topic 'a --b' # --c\n    lattice gateway --config a.yaml | grep -x && lattice device ad x",
    'Run `lattice\nstat`, or `lattice lock name -- ls -l`.',
  ].join('\n\n');
  const words = invalidCommands(text, commandTree()).map((problem) => problem.split(' ')[0]);
  expect(words).toEqual(['--turbo', 'warp', 'ad', 'stat']);
});

it.each(Object.keys(CONFIG_SCHEMAS))('validates %s examples', (kind) => {
  expect(invalidYaml(fenced(`yaml ${kind}`, 'site: north'))).toEqual([]);
  expect(invalidYaml(fenced(`yaml ${kind}`, 'sight: north'))).toEqual([expect.stringContaining('sight')]);
});

it('rejects untagged YAML and invalid settings', () => {
  expect(invalidYaml(fenced('yaml', 'a: 1'))).toEqual([expect.stringContaining('no schema')]);
  expect(invalidYaml(fenced('yaml settings', 'gateway-2: { log: { level: loud } }'))).toEqual([
    expect.stringContaining('gateway.log.level'),
  ]);
});

it('generates no reference with an undescribed key, route, topic kind or metric', () => {
  const broker = z.object({ list: z.array(z.object({ bare: z.int() })).describe('A list.') });
  expect(() => configurationPage({ broker })).toThrow('list[].bare');
  expect(() => httpPage(['gateway GET /new'])).toThrow('gateway GET /new');
  expect(() => httpPage([])).toThrow('not served');
  expect(() => mqttPage(['novel' as never])).toThrow('novel');
  expect(() => metricsPage(['broker lattice_new gauge'])).toThrow('lattice_new');
});
