import { asText, type JsonObject, type RoutedMessage } from '../../decoder.ts';
import { relayState } from './state-text.ts';
import { commandPrefix } from './switching.ts';

/* Some drivers, such as TuyaMCU, publish a change at once and without its unit, so the device's last stated unit is remembered. */

const DEFAULTS: Record<string, string> = { TempUnit: 'C', PressureUnit: 'hPa' };

/** The unit under a key such as `TempUnit`: the message's own, or else the one that the device last stated. */
export function unitInForce(message: RoutedMessage, json: JsonObject, key: string): string | undefined {
  const stated = asText(json[key]);
  const declared = key in DEFAULTS ? message.declaredFor?.(commandPrefix(message)) : undefined;
  if (stated === undefined) return declared?.get(key);
  try {
    declared?.set(key, stated === DEFAULTS[key] ? undefined : stated);
  } catch {
    // A message that states its unit is stored even if the decoder state store is full.
  }
  return stated;
}

/** Reads the response to `SetOption8`, which switches to Fahrenheit. */
export function declareUnitFromResult(message: RoutedMessage, json: JsonObject): void {
  const isOn = relayState(message, '', json['SetOption8'] ?? null, []);
  if (typeof isOn === 'boolean') unitInForce(message, { TempUnit: isOn ? 'F' : 'C' }, 'TempUnit');
}
