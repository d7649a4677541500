import { expect, it } from 'vitest';
import { hasForeignLines, InfluxMapping } from '../../../core/imports/influx-mapping.ts';
import { FileReport } from '../../../core/inputs/data-files/index.ts';
import { deviceId } from '../../../core/protocol/index.ts';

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

/** Each reading as `DEVICE FIELD=VALUE`. */
function surveyed(...lines: string[]): string[] {
  const piece = { type: 'lines', text: lines.join('\n'), lines: 1, database: undefined, policy: undefined } as const;
  const mapping = new InfluxMapping({}, 'home', new FileReport('test.lp'));
  mapping.survey(piece);
  return mapping.readings(piece, true).map((line) => line.replace(/^reading,device=|,site=home| \d+$/g, ''));
}

// biome-ignore format: one case per line
it.each([
  ['tele/kettle/SENSOR ENERGY_Total=57,ENERGY_Power=1000,DS18B20_Temperature=21', ['kettle energy=57', 'kettle power=1000', 'kettle temperature=21']],
  ['tele/kettle/SENSOR ENERGY_Today=2,ENERGY_Period=3,SML_Total_in=4', ['kettle energy_today=2', 'kettle ENERGY.Period=3', 'kettle SML.Total_in=4']],
  ['tele/hall/SENSOR AM2301_Temperature=20,DS18B20_Temperature=21', ['hall AM2301.temperature=20', 'hall DS18B20.temperature=21']],
  ['tele/kettle/STATE Wifi_Signal=-60', ['kettle signal_strength=-60']],
  ['zigbee2mqtt/door voltage=3000,power_outage_count=2', ['door voltage=3', 'door power_outage_count=2']],
  ['shellyplug-1/status/switch:0 apower=5,aenergy_total=2000', ['shellyplug-1 power=5', 'shellyplug-1 energy=2']],
  ['shellies/plug/relay/0/power value=5', ['plug power=5']],
  ['farm/barn ENERGY_Total=57', ['farm.barn ENERGY_Total=57']],
])("names Telegraf's %s as the device's own reports are named", (line, readings) => {
  expect(surveyed(`mqtt_consumer,host=pi,topic=${line} 1`)).toEqual(readings);
});

it('joins series that follow each other in time, and no others', () => {
  const line = (host: string, field: string, at: number) => `m,host=${host},topic=tele/a/SENSOR ${field}=${at} ${at}`;
  const lines = (field: string, times: number[]) => times.map((at, nth) => line(nth < 2 ? 'old' : 'new', field, at));
  expect(surveyed(...lines('ENERGY_Total', [1, 2, 3, 4]))).toEqual([1, 2, 3, 4].map((at) => `a energy=${at}`));
  expect(surveyed(...lines('ENERGY_Total', [1, 3, 2]))).toEqual([
    'a host_old.energy=1',
    'a host_old.energy=3',
    'a host_new.energy=2',
  ]);
  const probes = ['AM2301', 'DS18B20'].flatMap((probe) => lines(`${probe}_Temperature`, [1, 2, 3]));
  expect(new Set(surveyed(...probes).map((each) => each.split('=')[0]))).toEqual(
    new Set(['a AM2301.temperature', 'a DS18B20.temperature']),
  );
});
