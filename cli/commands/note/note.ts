import { printResult, table } from '../../../core/base/command/output.ts';
import { localTime } from '../../../core/history/index.ts';
import { NOTES } from '../../../core/operations/notes.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; at?: string };

export async function addNote(device: string, text: string, options: Options): Promise<number> {
  const note = await callSite(options, NOTES.add, { body: { device, text, at: options.at } });
  return printResult(options.json, note, `Added the note ${note.id} to ${device}.`);
}

export async function listNotes(device: string, options: Options): Promise<number> {
  const notes = await callSite(options, NOTES.list, { query: { device } });
  const { timeZone } = (await callSite(options, SETTINGS.get)).settings;
  const rows = notes.map(({ id, atMs, by, text }) => [id, localTime(atMs, timeZone).slice(0, 16), by, text]);
  return printResult(options.json, notes, rows[0] ? table(['ID', 'TIME', 'BY', 'NOTE'], rows) : 'No notes.');
}

export async function removeNote(id: string, options: Options): Promise<number> {
  const note = await callSite(options, NOTES.remove, { params: { id } });
  return printResult(options.json, note, `Removed the note "${note.text}" from ${note.device}.`);
}
