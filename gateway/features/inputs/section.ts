import { hash } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { ADDED_RULES_MAX, filterOf, type InputRule, ruleSchema } from '../../../core/inputs/index.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import { section } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { checkCodecsFit } from './site-inputs.ts';

/** A source as it is read from a file, so that line endings make no difference. */
const asRead = (source?: string): string | undefined => source?.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');

/** A rule stores its device's login name, while the file's other records have the present name. */
const declaredOf = (
  { nameOf, ownName }: Needs<'devices'>['devices'],
  { device, codec, proto, ...rule }: InputRule,
) => ({
  ...rule,
  device: nameOf(ownName(device)),
  codec: asRead(codec),
  proto: asRead(proto),
});

export const inputsSection = ({ devices }: Needs<'devices'>) =>
  section({
    key: 'inputs',
    schema: ruleSchema,
    max: ADDED_RULES_MAX,
    idOf: ({ topic }) => filterOf(topic),
    read: async (call) => (await call(INPUTS.sources)).rules.map(({ rule }) => declaredOf(devices, rule)),
    async check(given, { call }) {
      const { rule, previews } = await call(INPUTS.add, { body: { rule: given, exact: true, dryRun: true } });
      // The write refuses a rule that cannot read the messages which are waiting for one.
      const isRejecting = previews[0] && previews.every(({ result }) => result.outcome === 'rejected');
      if (isRejecting && (await call(INPUTS.list)).unread.some(({ topic }) => topic === previews[0]?.topic))
        throw new LatticeError('USAGE', `This rule would reject the latest message on ${previews[0]?.topic}.`);
      return declaredOf(devices, { ...rule, codec: given.codec, proto: given.proto });
    },
    checkAll: checkCodecsFit,
    write: (rule, call) => call(INPUTS.add, { body: { rule, exact: true } }),
    remove: ({ topic }, call) => call(INPUTS.remove, { body: { topic } }),
    fileOf(path, { topic }) {
      const words = filterOf(topic).match(/[a-z\d]+/gi) ?? [];
      const stem = [...words.slice(0, 6), hash('sha256', filterOf(topic)).slice(0, 6)].join('-').slice(-80);
      return path === 'codec' ? `codecs/${stem}.js` : path === 'proto' ? `codecs/${stem}.proto` : undefined;
    },
  });
