import { DEFAULT_GPIO, overlayOf, SENSOR_MODELS } from '../../../core/device/setup/sensor-catalog.ts';
import { METRICS } from '../../../core/protocol/index.ts';
import { code, page, table } from './page.ts';

export function sensorsPage(): string {
  const models = Object.entries(SENSOR_MODELS);
  const rows = models.map(([name, { addresses, driver, subsystem, channels }]) => [
    code(name),
    addresses.map((address) => `0x${address.toString(16)}`).join(', ') || `GPIO ${DEFAULT_GPIO}`,
    overlayOf(name) === undefined ? 'none' : code(overlayOf(name)),
    `${driver} (${subsystem})`,
    Object.entries(channels)
      .map(
        ([attribute, [metric, unit]]) =>
          `${code(attribute)} (${unit}) → ${code(metric)} (${METRICS[metric].symbol || unit})`,
      )
      .join('; '),
  ]);
  return page(
    'Sensors',
    'The sensors of [`lattice flash --sensors`](../raspberry-pi.md#sensors). The first address is the default. A repeated metric is numbered, as in voltage_2. Units are taken from the ' +
      'kernel drivers, after offset and scale; no physical sensor was tested. Other IIO and hwmon chips are read in the units of the kernel ABI.',
    table(['Sensor', 'Address or pin', 'Overlay', 'Kernel driver', 'sysfs channel → metric'], rows),
    '## Notes',
    models.flatMap(([name, { note }]) => (note === undefined ? [] : `- ${code(name)}: ${note}`)).join('\n'),
  );
}
