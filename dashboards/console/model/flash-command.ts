import { shellQuote } from '../../../core/base/command/shell-quote.ts';

export interface CardChoices {
  name: string;
  sensors: string[] | undefined;
  /** `imager`: the card was written by Raspberry Pi Imager, and keeps its network. */
  network: 'wifi' | 'hidden' | 'cable' | 'imager';
  ssid: string;
  country: string;
}

/** Undefined until the Wi-Fi is fully given, since such a card would never connect. */
export function flashCommand({ name, sensors, network, ssid, country }: CardChoices): string | undefined {
  const words = ['--name', name, ...(sensors ? ['--sensors', sensors.join()] : [])];
  if (network === 'wifi' || network === 'hidden') {
    if (ssid === '' || !/^[a-z]{2}$/i.test(country)) return undefined;
    words.push('--wifi-ssid', ssid, '--wifi-country', country.toUpperCase());
    if (network === 'hidden') words.push('--wifi-hidden');
  }
  return `${network === 'imager' ? 'lattice flash BOOT_FOLDER' : 'sudo lattice flash IMAGE CARD'} ${words.map(shellQuote).join(' ')}`;
}
