import { z } from 'zod';
import { LatticeError, messageOf } from '../../../base/errors/index.ts';
import { busKey, isBoolean, parseModbusUrl, pointsOf, registerMapSchema } from '../../modbus/index.ts';
import type { Poll, Poller } from '../descriptor.ts';

const schema = z.object({
  url: z.string().superRefine((url, context) => {
    try {
      parseModbusUrl(url);
    } catch (error) {
      context.addIssue(messageOf(error));
    }
  }),
  map: registerMapSchema,
});
export type ModbusSettings = z.output<typeof schema>;

export const modbus: Poller<ModbusSettings> = {
  schema,
  endpointOf({ url }) {
    const { endpoint } = parseModbusUrl(url);
    return { key: busKey(endpoint), isLocal: endpoint.transport === 'rtu' };
  },
  sourceOf: ({ url }) => url,
  pointsOf: ({ map }) =>
    pointsOf(map).map((point) => ({
      name: point.name,
      unit: point.unit,
      role: isBoolean(point) ? 'state' : point.role,
      isText: point.type === 'string',
      writable: point.writable ? (isBoolean(point) ? 'switch' : 'number') : undefined,
    })),
  async open(clock) {
    const bus = (await import('../../modbus/bus/index.ts')).openBus(clock);
    return {
      read: async ({ url, map }) => pollOf(await bus.read(parseModbusUrl(url), map)),
      write: ({ url, map }, point, value) => bus.write(parseModbusUrl(url), map, point, value),
      close: () => bus.close(),
    };
  },
};

/** Groups the points' errors by reason, and throws if no point could be read. */
function pollOf({
  values,
  errors,
  issues,
}: Pick<Poll, 'values' | 'issues'> & { errors: Record<string, string> }): Poll {
  const failed = Object.keys(errors);
  const isDead = failed.length === Object.keys(values).length;
  const groups = [...Map.groupBy(failed, (name) => errors[name] as string)];
  const texts = groups.map(([reason, names]) =>
    isDead && groups.length === 1 ? `${reason}.` : `${names.join(', ')}: ${reason}.`,
  );
  if (isDead) throw new LatticeError('POLL_FAILED', texts.join(' '));
  return { values, errors: texts, issues };
}
