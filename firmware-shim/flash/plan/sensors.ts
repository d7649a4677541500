import { LatticeError } from '../../../core/errors/index.ts';

/** Sensors on I2C that the overlay `i2c-sensor` of Raspberry Pi's kernel binds, see its overlays/README. */
const I2C_SENSORS = [
  ...['adt7410', 'aht10', 'bh1750', 'bme280', 'bme680', 'bmp085', 'bmp180', 'bmp280', 'bmp380', 'ds1621', 'hdc100x'],
  ...[
    'hts221',
    'htu21',
    'htu31',
    'ina238',
    'jc42',
    'lm75',
    'max17040',
    'ms5637',
    'ms5803',
    'ms5805',
    'ms5837',
    'ms8607',
  ],
  ...['sgp30', 'sht20', 'sht3x', 'sht4x', 'shtc3', 'si7020', 'sps30', 'tmp102', 'tsl4531', 'veml6070', 'veml6075'],
];
/** Others, with overlays of their own. DHT22 speaks the protocol of DHT11. */
const OTHER_SENSORS: Record<string, string> = {
  ads1015: 'ads1015',
  ads1115: 'ads1115,cha_enable',
  dht11: 'dht11',
  dht22: 'dht11',
  ds18b20: 'w1-gpio',
};

/**
 * The lines for config.txt that bind the named sensors to their kernel drivers. An address on the bus may follow: `bme280@0x77`.
 * Throws USAGE.
 */
export function overlaysOf(sensors: readonly string[]): string[] {
  const lines = sensors.map((sensor) => {
    const [, name = '', address] = /^([a-z0-9]+)(?:@(0x[0-9a-f]{2}))?$/.exec(sensor.toLowerCase()) ?? [];
    if (I2C_SENSORS.includes(name)) {
      return `dtoverlay=i2c-sensor,${name}${address === undefined ? '' : `,addr=${address}`}`;
    }
    const other = Object.hasOwn(OTHER_SENSORS, name) ? OTHER_SENSORS[name] : undefined;
    if (other !== undefined && address === undefined) return `dtoverlay=${other}`;
    const known = [...I2C_SENSORS, ...Object.keys(OTHER_SENSORS)].sort().join(', ');
    throw new LatticeError('USAGE', `--sensors: unknown sensor "${sensor}". Supported: ${known}.`);
  });
  return lines.length === 0 ? [] : ['dtparam=i2c_arm=on', ...new Set(lines)];
}

const BEGIN = '# lattice: sensors';
const END = '# lattice: end';
const BLOCK = new RegExp(`\\n*${BEGIN}\\n[^]*?${END}\\n`);

/** config.txt with these lines, for all models, in place of those of an earlier flash. */
export function configText(before: string, lines: readonly string[]): string {
  const rest = before.replaceAll('\r', '').replace(BLOCK, '\n').trimEnd();
  return lines.length === 0 ? `${rest}\n` : `${rest}\n\n${[BEGIN, '[all]', ...lines, END].join('\n')}\n`;
}
