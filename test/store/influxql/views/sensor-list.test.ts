import { expect, it } from 'vitest';
import { plainFacts } from '../../../../store/influxql/views/sensor-list.ts';

it('gives an unlisted sensor only a unit that its name guarantees', () => {
  expect(plainFacts('home', 'hall', 'temperature')).toMatchObject({ quantity: 'temperature', unit: '°C' });
  expect(plainFacts('home', 'hall', 'battery')).toMatchObject({ quantity: '-', unit: '' });
});
