import { HTTP_KINDS, type HttpKindName } from '../../../../core/inputs/index.ts';
import { rolesOf, valuesOf } from '../../../../core/protocol/index.ts';
import { decoder, NOW_MS } from '../support.ts';

/** Reads a request as a broker does, and decodes its messages as a gateway does. */
export async function upload(kind: HttpKindName, body: string | Buffer, query = '', memory = {}) {
  const read = await HTTP_KINDS[kind].load();
  const request = { site: 'home', device: 'box', query, body: Buffer.from(body), receivedMs: NOW_MS, memory };
  const { messages, reply } = read(request);
  const decode = decoder();
  const readings = messages
    .flatMap(({ topic, payload }) => decode(topic, payload))
    .flatMap(({ device, reading }) => {
      if (reading === undefined) return [];
      const values = valuesOf(reading);
      return { ...reading, device, values, roles: rolesOf(values) };
    });
  return { messages, reply, readings, values: readings.map(({ values }) => values) };
}
