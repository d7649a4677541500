import { join } from 'node:path';
import { loadConfig, parseConfig } from '../../core/config/index.ts';
import { createInputs, type InputRule, type InputsConfig, withRules } from '../../core/inputs/index.ts';
import { readSettings, SITE } from '../../core/local-mesh/index.ts';
import type { DecodeOptions } from '../../core/protocol/index.ts';
import { gatewayConfigSchema } from '../../gateway/config.ts';
import { decodeOptionsOf } from '../../gateway/wiring/device-notes.ts';

const schema = gatewayConfigSchema
  .pick({ site: true, accounts: true, inputs: true, timeZone: true, trustedAccounts: true })
  .loose();

/** How gateways decode messages, by their configuration file or else the data folder's settings. Throws CONFIG_INVALID. */
export function siteDecoding(
  dataDir: string,
  configFile?: string,
  added: InputRule[] = [],
): DecodeOptions & { inputsConfig: InputsConfig } {
  const config = configFile === undefined ? configOf(dataDir) : loadConfig(configFile, schema);
  const inputsConfig = withRules(config.inputs, added);
  return { ...decodeOptionsOf(config), inputs: createInputs(inputsConfig), inputsConfig };
}

function configOf(dataDir: string): ReturnType<typeof schema.parse> {
  const { inputs, gateway } = readSettings(dataDir);
  return parseConfig(JSON.stringify({ site: SITE, ...gateway, inputs }), schema, join(dataDir, 'settings.yaml'));
}
