import { printResult } from '../../../core/base/command/output.ts';
import { CONSUMERS } from '../../../core/operations/consumers.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { consumersTable } from '../../views/status-lines.ts';

type Options = { data: string; json: boolean };

export async function listConsumers(options: Options): Promise<number> {
  const consumers = await callSite(options, CONSUMERS.list);
  return printResult(options.json, consumers, consumers.length > 0 ? consumersTable(consumers) : 'No consumers.');
}

export async function removeConsumer(name: string, options: Options): Promise<number> {
  await callSite(options, CONSUMERS.remove, { params: { name } });
  return printResult(options.json, { name }, `Removed the consumer ${name}.`);
}
