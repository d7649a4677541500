import { hash } from 'node:crypto';
import { ADDED_RULES_MAX, filterOf, ruleSchema } from '../../../core/inputs/index.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import { section } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';

export const inputsSection = ({ devices }: Needs<'devices'>) =>
  section({
    key: 'inputs',
    schema: ruleSchema,
    max: ADDED_RULES_MAX,
    idOf: ({ topic }) => filterOf(topic),
    read: async (call) => (await call(INPUTS.sources)).rules.map(({ rule }) => rule),
    async check(given, { call }) {
      const { rule } = await call(INPUTS.add, { body: { rule: given, exact: true, dryRun: true } });
      return { ...rule, device: devices.ownName(rule.device), codec: given.codec, proto: given.proto };
    },
    write: (rule, call) => call(INPUTS.add, { body: { rule, exact: true } }),
    remove: ({ topic }, call) => call(INPUTS.remove, { body: { topic } }),
    fileOf(path, { topic }) {
      const words = filterOf(topic).match(/[a-z\d]+/gi) ?? [];
      const stem = [...words.slice(0, 6), hash('sha256', filterOf(topic)).slice(0, 6)].join('-').slice(-80);
      return path === 'codec' ? `codecs/${stem}.js` : path === 'proto' ? `codecs/${stem}.proto` : undefined;
    },
  });
