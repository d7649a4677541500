import { expect, it } from 'vitest';
import { parseConfig } from '../../core/base/config/index.ts';
import { gatewayConfigSchema } from '../../gateway/config.ts';

it('names a removed setting with its remedy, beside other unknown ones', () => {
  const parse = (text: string) => () => parseConfig(text, gatewayConfigSchema, 'gateway.yaml');
  const remedy = '  standBy: This setting had no effect, and was removed in 0.8.0. Delete it.\n';
  expect(parse('standBy: { bytesMax: 1048576 }')).toThrow(remedy);
  expect(parse('standBy: {}')).not.toThrow('Unrecognized');
  expect(parse('standBy: {}\nbufer: {}')).toThrow(/standBy: This setting.*Unrecognized key.*"bufer"/s);
  expect(parse('log: { standBy: 1 }')).toThrow('log: Unrecognized key: "standBy"');
});
