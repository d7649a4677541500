import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { HTTP_KIND_NAMES } from '../../../../core/inputs/index.ts';
import { cases } from '../../../support/tier.ts';
import { NOW_MS } from '../support.ts';
import { upload } from './support.ts';

const S = NOW_MS / 1_000 - 60;
const part = (name: string, value: string) =>
  `--x\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;

describe('the kind http', () => {
  it.each<[string, string, object[]]>([
    ['{"t":21.5,"air":{"h":40}}', '', [{ t: 21.5, 'air.h': 40 }]],
    ['\ufeff{"t":1}\r\n', '', [{ t: 1 }]],
    ['{"note":"a b=1"}', '', [{ note: 'a b=1' }]],
    ['{"temperature":{"value":68,"unit":"°F"}}', '', [{ temperature: 20 }]],
    ['t=21.5&h=40&', '', [{ t: 21.5, h: 40 }]],
    ['t=21.5&h=40&nocache', '', [{ t: 21.5, h: 40 }]],
    ['t=21.5 h=40', '', [{ t: 21.5, h: 40 }]],
    ['t:21.5,h:40', '', [{ t: 21.5, h: 40 }]],
    ['door=half+open', '', [{ door: 'half open' }]],
    ['data=%7B%22t%22%3A1%7D', '', [{ 'data.t': 1 }]],
    [`${part('t', '21.5')}${part('door', 'half open')}--x--\r\n`, '', [{ t: 21.5, door: 'half open' }]],
    ['21.5', '', [{ value: 21.5 }]],
    ['', 't=21,5&nocache&h=-4&note=a=b c', [{ t: 21.5, h: -4, note: 'a=b c' }]],
    ['{"t":1}', 'h=2', [{ t: 1, h: 2 }]],
    ['air t=21.5,n=3i,s="a b"', 'db=x', [{ 'air.t': 21.5, 'air.n': 3, 'air.s': 'a b' }]],
    ['# note\r\nair,room=a t=1\r\nair,room=b t=2\r\n', '', [{ 'air.a.t': 1, 'air.b.t': 2 }]],
    ['\ufefftemperature,host=box value=4', '', [{ temperature: 4 }]],
    ['reading t=1\nreading t=2', '', [{ t: 1 }, { t: 2 }]],
  ])('reads %j with the query %j', async (body, query, values) => {
    expect((await upload('http', body, query)).values).toEqual(values);
  });

  it.each([
    [`a t=1 ${S}`, 'precision=s'],
    [`a t=1 ${S / 60}`, 'precision=m'],
    [`a t=1 ${S}000000`, 'precision=u'],
    [`a t=1 ${S}000000000`, ''],
    [`a t=1 ${S}`, ''],
    ['', `t=1&ts=${S}`],
    ['', 't=1&time=2026-01-01T01:59:00+02:00'],
  ])('takes the time of %j with the query %j', async (body, query) => {
    expect((await upload('http', body, query)).readings.map(({ tsMs }) => tsMs)).toEqual([S * 1_000]);
  });

  it('splits many lines into messages that gateways accept', async () => {
    const lines = Array.from({ length: 2_000 }, (_, at) => `climate temperature=${at} ${S - at}`);
    const { messages, values } = await upload('http', lines.join('\n'));
    expect(messages).toHaveLength(2);
    expect(values).toEqual(lines.map((_, at) => ({ 'climate.temperature': at })));
  });

  it.each([
    ['', '', 'no body and no query'],
    ['{"t":', '', 'Invalid JSON'],
    ['{}', '', 'no metrics'],
    ['<t>1</t>', '', 'not JSON, a form'],
    ['a t=1\na t=x\n', '', 'Line 2: invalid boolean'],
    [`a t=1 ${S}`, 'precision=ns', 'Line 1: the timestamp is before 2000'],
    [`a t=1 ${S}000`, 'precision=s', 'in the future'],
    ['air,room=a', '', 'not JSON, a form'],
    [`${'m'.repeat(60_000)} ${'t=1,'.repeat(100_000)}t=1`, '', 'more than 100000 values'],
    ['a t=1', 'precision=days', 'precision must be'],
    [`[{"t":1},{"t":2,"ts":${NOW_MS + 3_600_000}}]`, '', 'Reading 2'],
    ['[{"t":1}]', 'h=2', 'not both'],
    [`{"t":"${'x'.repeat(70_000)}"}`, '', '65536'],
    ['a t=1\n'.repeat(10_001), '', 'more than 10000 lines'],
    [`${'['.repeat(9_000)}${']'.repeat(9_000)}`, '', 'nested'],
  ])('names the cause of refusal %#', async (body, query, cause) => {
    await expect(upload('http', body, query)).rejects.toThrow(cause);
  });

  it.each([
    ['PASSKEY=hunter2&t=1', ''],
    ['', 't=1&PASSWORD=hunter2'],
    ['{"t":1}&PASSKEY=hunter2', ''],
    ['PASSKEY=hunter2&t=1&PASSKEY=hunter2', ''],
    ['{"t":1,"wifi":{"password":"hunter2"},"api_key":"hunter2"}', ''],
    ['a,token=hunter2 t=1,password="hunter2"', 'u=me&p=hunter2'],
  ])('drops the secret of %j with the query %j', async (body, query) => {
    const { messages, values } = await upload('http', body, query);
    expect(String(messages[0]?.payload)).not.toContain('hunter2');
    expect(values.flatMap(Object.values)).toEqual([1]);
  });

  it('reads the same numbers from every format', async () => {
    const name = fc.stringMatching(/^x[a-h]{1,6}$/);
    const number = fc.integer({ min: -1e8, max: 1e8 }).map((whole) => whole / 100);
    const property = fc.property(fc.dictionary(name, number, { minKeys: 1, noNullPrototype: true }), async (fields) => {
      const pairs = Object.entries(fields).map(([key, value]) => `${key}=${value}`);
      const form = pairs.join('&');
      const requests = [[JSON.stringify(fields)], [form], ['', form], [pairs.join(' ')], [`box ${pairs.join()}`]];
      for (const [body = '', query] of requests) expect((await upload('http', body, query)).values).toEqual([fields]);
    });
    await fc.assert(property, { numRuns: cases(60) });
  });
});

it('every kind returns messages that decode or throws a coded error, and neither has a secret', async () => {
  const pieces = [
    't',
    'tempf',
    '=',
    '=1',
    '&',
    ' ',
    ',',
    '\n',
    '"',
    '{',
    '}',
    '[',
    ':',
    '\\',
    '%',
    '\0',
    '-9999',
    '--',
    '__proto__',
  ];
  const text = fc.array(fc.constantFrom(...pieces), { maxLength: 12 }).map((list) => list.join(''));
  const property = fc.property(fc.constantFrom(...HTTP_KIND_NAMES), text, text, async (kind, body, query) => {
    const result = await upload(kind, body, `${query}&PASSWORD=hunter2`).then(
      ({ messages }) => messages.map(({ payload }) => payload).join(),
      (error) => {
        expect(error).toBeInstanceOf(LatticeError);
        return error.message;
      },
    );
    expect(result).not.toContain('hunter2');
  });
  await fc.assert(property, { numRuns: cases(400) });
});
