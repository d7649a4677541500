import { LatticeError } from '../../base/errors/index.ts';
import { isObject, metricOf, payloadText, stationReading } from '../../protocol/index.ts';
import type { Translation, Upload } from './messages.ts';
import { payloadOf, stateMessage } from './messages.ts';

export function readWeather(upload: Upload): Translation {
  const text = payloadText(upload.body);
  if (/^[{[]/.test(text)) throw new LatticeError('READING_SCHEMA', 'A station sends a form; JSON needs --kind http.');
  const form = new URLSearchParams(`${upload.query}&${text}`);
  const reading = stationReading(Object.fromEntries(form));
  if (!Object.keys(reading).some(metricOf) && !form.has('dateutc'))
    throw new LatticeError('READING_SCHEMA', 'The request has no dateutc, and no weather field such as tempf.');
  // Subscribers get a known metric as a plain number.
  for (const [name, each] of Object.entries(reading))
    if (metricOf(name) && isObject(each)) reading[name] = each['value'];
  return { messages: [stateMessage(upload, payloadOf(reading))], reply: 'success' };
}
