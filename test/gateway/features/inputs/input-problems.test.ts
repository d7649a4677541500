import { expect, it } from 'vitest';
import { deviceMetaSchema } from '../../../../core/protocol/index.ts';
import { inputProblems } from '../../../../gateway/features/inputs/feature.ts';

it('names the failing inputs that a shim still has, unless it is offline', () => {
  const metrics = {
    uno_status: '/dev/ttyACM0 was unplugged.',
    tank_status: 'ok',
    scale_status: 'Waiting for a reading.',
    door: null,
    window: false,
  };
  const meta = deviceMetaSchema.parse({ name: 'pi', inputs: [...Object.keys(metrics), 'new_status'] });
  const entry = { site: 'home', device: 'pi', meta, lastSeenMs: 0, metrics: { ...metrics, removed_status: 'Failed.' } };
  expect(inputProblems({ ...entry, availability: 'online' }).map(({ reason }) => reason)).toEqual([
    'pi, input uno: /dev/ttyACM0 was unplugged.',
    'pi, input door: It cannot be read.',
  ]);
  expect(inputProblems({ ...entry, availability: 'offline' })).toEqual([]);
});
