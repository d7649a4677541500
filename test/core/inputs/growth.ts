import { readFileSync } from 'node:fs';
import { parseTemplate } from '../../../core/inputs/decoders/homeassistant/template.ts';
import { HTTP_KINDS, type HttpKindName } from '../../../core/inputs/index.ts';
import { parseExpression } from '../../../core/protocol/expression/index.ts';
import { sharedAvailability, times } from '../../support/costly-messages.ts';
import { CASES, payloadAt } from './cases.ts';
import { decoder, NOW_MS } from './support.ts';

/** A parser under test. `open` returns its parse function, and `texts` are valid inputs to pass to that function in order. */
export interface Target {
  name: string;
  texts: string[];
  open: () => (text: string, nth: number) => unknown;
}

const LINE = 'air,room=a t=1,s="x",n=2i 1767225600000000000\n';
const OWN = [
  '{"boot":"b","data":[{"ts":1767225600000,"a":1}]}',
  '[{"name":"a","value":1,"unit":"C","b":2}]',
  '{"a":{"value":1,"unit":"C","b":1},"t":1,"t_unit":"C","n":null}',
  '{"a":"on","$declare":{"units":{"a":"C"},"roles":{"a":"state"},"textNames":["a"]}}',
  '[{"bn":"a/","bu":"Cel","n":"x","v":1},{"n":"unavailable","vs":"a b"}]',
  "{a:1,'b':[nan,],}",
  't=21.5 C;h=48',
];
const RULES = [
  { topic: 'json/{device}/#' },
  { topic: 'lines/{device}', format: 'line-protocol' as const },
  { topic: 'tele/a/#', format: 'refine' as const, rename: { temperature: 't' } },
];

function messages(list: { topic: string; payload: string }[]): Target {
  const open: Target['open'] = () => {
    const decode = decoder({ rules: RULES });
    return (text, nth) => decode(list[nth]?.topic ?? '', text, { account: 'a', receivedMs: NOW_MS + nth });
  };
  return { name: list[0]?.topic ?? '', texts: list.map(({ payload }) => payloadAt(payload, NOW_MS)), open };
}

async function sender(name: HttpKindName, text: string): Promise<Target> {
  const read = await HTTP_KINDS[name].load();
  const request = { site: 'home', device: 'a', query: '', receivedMs: NOW_MS };
  return { name, texts: [text], open: () => (body) => read({ ...request, body: Buffer.from(body), memory: {} }) };
}

export const TARGETS: Target[] = [
  ...CASES.map((each) => messages(each.messages.slice(0, 3))),
  ...Array.from(
    readFileSync(new URL('messages.txt', import.meta.url), 'utf8').matchAll(/^(\w\S*) ([{[].*)/gm),
    ([, topic = '', payload = '']) => messages([{ topic, payload }]),
  ),
  ...['mesh/v1/home/a/state', 'mesh/v1/home/a/t', 'json/a/b'].flatMap((topic) =>
    OWN.map((payload) => messages([{ topic, payload }])),
  ),
  messages([{ topic: 'lines/a', payload: LINE }]),
  messages([sharedAvailability(1, 1), { topic: 's/0', payload: '1' }]),
  ...(await Promise.all(
    [LINE, 'a=1&b={"c":2}', '--x\ncontent-disposition: name="a"\n\n1\n--x', ...OWN].map((text) => sender('http', text)),
  )),
  await sender('ecowitt', 'dateutc=now&tempf=70&temp1f=60'),
  await sender('sensor.community', '{"sensordatavalues":[{"value_type":"SDS_P1","value":"1"}]}'),
  { name: 'expression', texts: ['max(a, (b + 1) * 2) > 3'], open: () => (text) => parseExpression(text) },
  { name: 'template', texts: ["{{ {1:'a'}[value_json.a|int] if value is defined }}"], open: () => parseTemplate },
];

/**
 * Enlarges two parts of a text, chosen by `picks`, by about `bytes` each. It takes two, because a slow parser typically does work
 * proportional to the size of one part times the size of another.
 */
export function grown(text: string, picks: readonly number[], bytes: number): string {
  const [mode = 0, ...places] = picks;
  const repeated = (part: string): string => part.repeat(bytes / (part.length || 1));
  const slots: [parent: Record<string, unknown>, key: string][] = [];
  let json: unknown;
  try {
    json = JSON.parse(text, function (this: Record<string, unknown>, key, value) {
      if (key !== '') slots.push([this, key]);
      return value;
    });
  } catch {}
  if (slots.length === 0 || mode % 8 === 0) {
    const starts = places.map((pick) => pick % (text.length || 1)).sort((a, b) => b - a);
    return starts.reduce(
      (all, at, nth) =>
        all.slice(0, at) + repeated(text.slice(at, at + 1 + ((mode >> (3 + 3 * nth)) % 8))) + all.slice(at),
      text,
    );
  }
  for (const pick of places) {
    const [parent, key] = slots[(pick >> 2) % slots.length] as (typeof slots)[number];
    const value = parent[key] ?? null;
    const copy = JSON.stringify(value);
    const count = bytes / (copy.length + key.length + 8);
    const varied = (nth: number): unknown => JSON.parse(pick % 2 ? copy : copy.replace(/(?<=":"[^"\\]*)"/, `${nth}"`));
    if (Array.isArray(parent)) parent.push(...times(count, varied));
    else if (pick % 4 === 0) parent[repeated(key) + key] = varied(0);
    else if (pick % 4 === 1) parent[key] = typeof value === 'string' ? repeated(value) : times(count, varied);
    else for (let nth = 1; nth < count; nth++) parent[key + nth] = varied(nth);
  }
  return JSON.stringify(json);
}
