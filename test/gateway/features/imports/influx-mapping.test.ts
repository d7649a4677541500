import { expect, it } from 'vitest';
import { FileReport } from '../../../../core/data-files/index.ts';
import { deviceId } from '../../../../core/protocol/index.ts';
import { hasForeignLines, InfluxMapping } from '../../../../gateway/features/imports/influx-mapping.ts';

it("makes no reading of an unplugged probe's error value", () => {
  const report = new FileReport('test.lp');
  const text = 'air,device=a temperature=-127,offset=-127 1\nair,device=a temperature=-18 2\n';
  const piece = { type: 'lines', text, lines: 2, database: undefined, policy: undefined } as const;
  expect(new InfluxMapping({}, 'home', report).readings(piece, true)).toEqual([
    'reading,device=a,site=home offset=-127 1',
    'reading,device=a,site=home temperature=-18 2',
  ]);
  expect(report.warnings.join()).toContain('unplugged');
});

it('does not convert an exported sensor list into readings', () => {
  expect(hasForeignLines('lattice_sensors,site=home row=0 1')).toBe(false);
  expect(hasForeignLines('sensors,site=home row=0 1')).toBe(true);
});

it('takes composed and decomposed Unicode for one series, and keeps the first spelling', () => {
  const report = new FileReport('test.lp');
  const text = ['NFD', 'NFC'].map((form, at) => `air,device=Küche höhe=1 ${at}\n`.normalize(form)).join('');
  const piece = { type: 'lines', text, lines: 2, database: undefined, policy: undefined } as const;
  const mapping = new InfluxMapping({}, 'home', report);
  mapping.survey(piece);
  expect(mapping.readings(piece, true)).toEqual(
    [0, 1].map((at) => `reading,device=${deviceId('Küche')},site=home ho\u0308he=1 ${at}`),
  );
  expect(report.warnings).toEqual([]);
});

it("names the option that converts Home Assistant's weather, whose export has no units", () => {
  const text = 'weather.home,domain=weather,entity_id=home temperature=41 1\n';
  const piece = { type: 'lines', text, lines: 1, database: undefined, policy: undefined } as const;
  const report = new FileReport('test.lp');
  new InfluxMapping({}, 'home', report).readings(piece, true);
  expect(report.warnings.join()).toContain('--unit home.temperature=UNIT');
  expect(new InfluxMapping({ unit: ['home.temperature=°F'] }, 'home', report).readings(piece, true)).toEqual([
    'reading,device=home,site=home temperature=5 1',
  ]);
});
