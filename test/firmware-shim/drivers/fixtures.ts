/*
 * Each sensor as its kernel driver presents it in sysfs. The comments derive the text from a register value with the driver's
 * formula. IIO prints a fraction with nine decimals, and INT_PLUS_MICRO with six.
 */
export type Files = Record<string, string>;

const inFolder = (folder: string, files: Files): Files =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [`${folder}/${name}`, text]));
export const iio = (name: string, files: Files, index = 0): Files =>
  inFolder(`sys/bus/iio/devices/iio:device${index}`, { name, ...files });
export const hwmon = (name: string, files: Files, index = 3): Files =>
  inFolder(`sys/class/hwmon/hwmon${index}`, { name, ...files });

export function probe(scratchpad: string, milliCel: number, serial = 1): Files {
  return inFolder(`sys/bus/w1/devices/28-${String(serial).padStart(12, '0')}`, {
    w1_slave: `${scratchpad} : crc=${scratchpad.slice(-2)} YES\n${scratchpad} t=${milliCel}`,
    temperature: String(milliCel),
  });
}

function raw(channel: string, value: string, scale: string, offset?: string): Files {
  return {
    [`in_${channel}_raw`]: value,
    [`in_${channel}_scale`]: scale,
    ...(offset && { [`in_${channel}_offset`]: offset }),
  };
}

type Fixture = [files: Files, expected: Record<string, number>];

const hygrometer = (name: string, temp1_input: string, humidity1_input: string): Files =>
  hwmon(name, { temp1_input, humidity1_input });
/** The driver reports 2150 centidegrees × 10 as millidegrees, and 100653 Pa / 1000 as kPa. */
const BOSCH = { in_temp_input: '21500.000000000', in_pressure_input: '100.653000000' };
const bosch = (name: string): Fixture => [iio(name, BOSCH), { temperature: 21.5, pressure: 1006.53 }];
/** The driver reports 2000 centidegrees × 10 as millidegrees, and 110002 Pa as kPa with six decimals. */
const ms5637 = (name: string): Fixture => [
  iio(name, { in_temp_input: '20000', in_pressure_input: '110.002000' }),
  { temperature: 20, pressure: 1100.02 },
];
/** Driver formulas: temperature = ((0x60000 × 625) >> 15) × 10 − 50000; humidity = ((0x80000 × 625) >> 16) × 10. */
const aht = (name: string): Fixture => [hygrometer(name, '25000', '50000'), { temperature: 25, humidity: 50 }];
const dht = (temperature: string, humidity: string): Files => ({
  ...iio('dht11@4', { in_temp_input: temperature, in_humidityrelative_input: humidity }),
  ...hygrometer('iio_hwmon@4', temperature, humidity),
});
/** The scale is the full range in mV over 2^(bits − 1): 4096 for the input that the overlay configures, otherwise 6144. */
const adc = (name: string, firstScale: string, scale: string, counts: number[]): Fixture => [
  iio(
    name,
    Object.assign(
      raw('voltage0-voltage1', '600', scale),
      ...counts.map((count, input) => raw(`voltage${input}`, String(count), input === 0 ? firstScale : scale)),
    ),
  ),
  { voltage: 3.3, voltage_2: 1.5, voltage_3: 0, voltage_4: -0.003 },
];
/** A current sensor that measures 5 mV across a 10 mΩ shunt, on a 12 V bus. */
const INA = { in0_input: '5', in1_input: '12000', curr1_input: '500', power1_input: '6000000' };
const INA_VALUES = { shunt_voltage: 0.005, voltage: 12, current: 0.5, power: 6 };

export const FIXTURES = {
  ads1015: adc('ads1015', '2.000000000', '3.000000000', [1650, 500, 0, -1]),
  ads1115: adc('ads1115', '0.125000000', '0.187500000', [26400, 8000, 0, -16]),
  // The driver converts the register value 2752 to millidegrees: 2752 × 1000 / 128.
  adt7410: [hwmon('adt7410', { temp1_input: '21500', temp1_max: '64000' }), { temperature: 21.5 }],
  aht10: aht('aht10'),
  aht20: aht('aht20'),
  // The driver's scale is 57500000 / 69 millionths of a lux per count, or 1.2 counts per lux.
  bh1750: [iio('bh1750', raw('illuminance', '600', '0.833333')), { illuminance: 500 }],
  // The driver converts the compensated humidity 47445 to thousandths of a percent: 47445 × 1000 / 1024.
  bme280: [
    iio('bme280', { ...BOSCH, in_humidityrelative_input: '46333.007812500' }),
    { temperature: 21.5, pressure: 1006.53, humidity: 46.333 },
  ],
  // This driver reports humidity in percent: 45123 thousandths / 1000.
  bme680: [
    iio('bme680', {
      in_temp_input: '21500',
      in_pressure_input: '100.653000000',
      in_humidityrelative_input: '45.123000000',
      in_resistance_input: '84211',
    }),
    { temperature: 21.5, pressure: 1006.53, humidity: 45.123, gas_resistance: 84211 },
  ],
  bmp085: bosch('bmp085'),
  bmp180: bosch('bmp180'),
  bmp280: bosch('bmp280'),
  bmp380: bosch('bmp380'),
  // The DHT11 measures whole degrees and percent, which the driver multiplies by 1000.
  dht11: [dht('23000', '41000'), { temperature: 23, humidity: 41 }],
  // The sensor sends 0x8065 (−10.1 °C) and 0x028c (65.2 %) as a sign and tenths, which the driver multiplies by 100.
  dht22: [dht('-10100', '65200'), { temperature: -10.1, humidity: 65.2 }],
  // The driver converts the register value 0x1980 to millidegrees: 0x1980 / 16 × 625 / 10.
  ds1621: [hwmon('ds1621', { temp1_input: '25500' }), { temperature: 25.5 }],
  // The driver converts the register value 0x0172 to millidegrees: 0x0172 × 1000 / 16.
  ds18b20: [
    { ...probe('72 01 4b 46 7f ff 0e 10 57', 23125), ...hwmon('w1_slave_temp', { temp1_input: '23125' }) },
    { temperature: 23.125 },
  ],
  // Conversion formulas: temperature = 165 × 0x6000 / 2^16 − 40; humidity = 100 × 0x8000 / 2^16.
  hdc100x: [
    iio('1-0040', {
      ...raw('temp', '24576', '2.517700195', '-15887.515151'),
      ...raw('humidityrelative', '32768', '1.525878906'),
      out_current_heater_raw: '0',
    }),
    { temperature: 21.875, humidity: 50 },
  ],
  // The chip's calibration points are 20 °C at 0 counts and 36 °C at 800 (slope 1280 / 64000), and 32 % at 0 counts and 72 % at
  // −10000 (slope −64 / 16000).
  hts221: [
    iio('hts221', {
      ...raw('temp', '100', '0.020000000', '1000.000000000'),
      ...raw('humidityrelative', '-5000', '-0.004000000', '-8000.000000000'),
    }),
    { temperature: 22, humidity: 52 },
  ],
  // Driver formulas: temperature = (0x6000 × 175720 >> 16) − 46850; humidity = (0x8000 × 12500 >> 16) × 10 − 6000.
  htu21: [
    iio('htu21', { in_temp_input: '19045', in_humidityrelative_input: '56500' }),
    { temperature: 19.045, humidity: 56.5 },
  ],
  // Driver formulas: temperature = 165000 × 26214 / 65535 − 40000; humidity = 100000 × 26214 / 65535.
  htu31: [hygrometer('htu31', '26000', '40000'), { temperature: 26, humidity: 40 }],
  ina219: [hwmon('ina219', { ...INA, shunt_resistor: '10000' }), INA_VALUES],
  // The chip's own temperature is 250 counts of 125 millidegrees each.
  ina238: [hwmon('ina238', { ...INA, temp1_input: '31250' }), { ...INA_VALUES, board_temperature: 31.25 }],
  // The driver converts the register value 404 to millidegrees: 404 × 125 / 2.
  jc42: [hwmon('jc42', { temp1_input: '25250' }), { temperature: 25.25 }],
  // The driver converts −11 half degrees to millidegrees: −11 × 1000 >> 1.
  lm75: [hwmon('lm75', { temp1_input: '-5500' }), { temperature: -5.5 }],
  // Driver formulas: capacity = 0x5700 >> 8 percent; voltage = (0xc300 >> 4) × 1250 µV.
  max17040: [
    {
      ...inFolder('sys/class/power_supply/battery', { type: 'Battery', capacity: '87', voltage_now: '3900000' }),
      ...hwmon('battery', { in0_input: '3900' }),
    },
    { battery: 87, voltage: 3.9 },
  ],
  ms5637: ms5637('ms5637'),
  ms5803: ms5637('ms5803'),
  ms5805: ms5637('ms5805'),
  ms5837: ms5637('ms5837'),
  ms8607: ms5637('ms8607-temppressure'),
  // The raw CO2 count is in ppm; temperature = 175 × 0x6000 / 2^16 − 45; humidity = 100 × 0x8000 / 2^16.
  scd4x: [
    iio('scd41', {
      ...raw('concentration_co2', '812', '0.000100'),
      ...raw('temp', '24576', '2.670288085', '-16852.114286'),
      ...raw('humidityrelative', '32768', '1.525878906'),
    }),
    { co2: 812, temperature: 20.625, humidity: 50 },
  ],
  // The driver reports fractions: 400 ppm of CO2 as 400 millionths, and 25 ppb of VOC as 25 billionths.
  sgp30: [
    iio('sgp30', {
      in_concentration_co2_input: '0.000400',
      in_concentration_voc_input: '0.000000025',
      in_concentration_h2_raw: '13119',
    }),
    { co2: 400, tvoc: 25 },
  ],
  // Driver formulas: temperature = (21965 × 0x6000 >> 13) − 46850; humidity = (15625 × 0x8000 >> 13) − 6000.
  sht20: [hygrometer('sht20', '19045', '56500'), { temperature: 19.045, humidity: 56.5 }],
  // Driver formulas: temperature = (21875 × 0x6000 >> 13) − 45000; humidity = 12500 × 0x8000 >> 13.
  sht3x: [hygrometer('sht3x', '20625', '50000'), { temperature: 20.625, humidity: 50 }],
  shtc3: [hygrometer('shtc3', '20625', '50000'), { temperature: 20.625, humidity: 50 }],
  // The driver uses the sht3x formula for temperature, and the sht20 formula for humidity.
  sht4x: [hygrometer('sht4x', '20625', '56500'), { temperature: 20.625, humidity: 56.5 }],
  // The same measurements as for htu21, but 0.003 higher because the driver rounds its offsets.
  si7020: [
    iio('1-0040', {
      ...raw('temp', '6144', '10.725097656', '-4368'),
      ...raw('humidityrelative', '8192', '7.629394531', '-786'),
    }),
    { temperature: 19.048, humidity: 56.503 },
  ],
  // The driver has already converted these values to µg/m³. The scale file applies only to buffered reads.
  sps30: [
    iio('sps30', {
      in_massconcentration_pm1_input: '8.050000',
      in_massconcentration_pm2p5_input: '12.340000',
      in_massconcentration_pm4_input: '13.000000',
      in_massconcentration_pm10_input: '14.990000',
      in_massconcentration_scale: '0.010000',
    }),
    { pm1: 8.05, pm25: 12.34, pm4: 13, pm10: 14.99 },
  ],
  // The driver converts the register value 0x0c81 to millidegrees: (0x0c81 & ~1) × 1000 / 128.
  tmp102: [hwmon('tmp102', { temp1_input: '25000' }), { temperature: 25 }],
  // The scale is one lux per count at an integration time of 400 ms.
  tsl4531: [iio('tsl4531', raw('illuminance', '321', '1')), { illuminance: 321 }],
  // The driver maps raw counts from 561 to 746 to UV index 3.
  veml6070: [iio('veml6070', { in_intensity_uv_raw: '600', in_uvindex_input: '3' }), { uv_index: 3 }],
  // The driver computes the UV index as 2026000 millionths.
  veml6075: [
    iio('veml6075', { ...raw('intensity_uva', '2000', '1.075268817'), in_uvindex_input: '2.026000' }),
    { uv_index: 2.026 },
  ],
} satisfies Record<string, Fixture>;
