import { useState } from 'preact/hooks';
import { IMPORT_FIELDS, UPLOAD_MB_MAX } from '../../../../../core/inputs/data-files/form.ts';
import { saveUnits, type UnitChange } from '../../../../../core/inputs/data-files/units.ts';
import { IMPORT, type ImportResult } from '../../../../../core/operations/adding.ts';
import { METRIC_SETTINGS } from '../../../../../core/operations/metrics.ts';
import { gateway } from '../../api.ts';
import { Field, SelectField, Table, TextField, useDeviceRows } from '../../components/index.ts';
import { count, dateAndTime, withUnit } from '../../format.ts';
import { FieldError } from '../../input.ts';
import { labelIn } from '../../units.ts';
import { linesOf, nameFor, PreviewForm } from './preview-form.tsx';

type Series = ImportResult['series'][number];

export function uploadOf(file: File | undefined): Promise<{ name: string; contentBase64: string }> {
  if (file === undefined || file.size > UPLOAD_MB_MAX * 1e6)
    throw new FieldError('File', `Choose a file of up to ${UPLOAD_MB_MAX} MB.`);
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve({ name: file.name, contentBase64: String(reader.result).split(',')[1] ?? '' });
    reader.onerror = () => reject(new FieldError('File', 'The file has changed or moved. Choose it again.'));
    reader.readAsDataURL(file);
  });
}

export function ImportFile() {
  const [input, setInput] = useState<{ file?: File | undefined; typed: Record<string, string> }>({ typed: {} });
  const [asked, setAsked] = useState(['device']);
  const rows = useDeviceRows([], { query: nameFor(input.typed['device'] ?? '').replace(/[^a-z\d]+/g, ' ') }) ?? [];
  const rowOf = (device: string) => rows.find(({ id }) => id === device);
  const optionOf = (key: string, text: string) => {
    if (key !== 'device') return IMPORT_FIELDS[key]?.isList ? linesOf(text) : text === 'true' || text.trim() || text;
    const ids = rowOf(text) ? [text] : rows.flatMap(({ id, name }) => (nameFor(name) === nameFor(text) ? id : []));
    if (ids.length > 1) throw new FieldError('Device', `Several devices have this label. Write ${ids.join(' or ')}.`);
    return ids[0] ?? (/\s/.test(text) ? nameFor(text) : text);
  };
  const extreme = (each: Series, key: 'min' | 'max') => (each[key] === null ? '–' : withUnit(each.metric, each[key]));
  const columns = Object.entries<(each: Series) => string>({
    Device: ({ device }) => rowOf(device)?.name ?? `${device} (new)`,
    Quantity: ({ device, metric }) => labelIn(rowOf(device), metric),
    Readings: (each) => count(each.count),
    From: ({ fromMs }) => dateAndTime(fromMs),
    To: ({ toMs }) => dateAndTime(toMs),
    Lowest: (each) => extreme(each, 'min'),
    Highest: (each) => extreme(each, 'max'),
  }).map(([label, cell]) => ({ label, cell }));
  const send = async (dryRun: boolean) => {
    const [upload, { typed }] = [await uploadOf(input.file), input];
    const given = Object.entries(typed).flatMap(([key, text]) => (text ? [[key, optionOf(key, text)]] : []));
    const body = { ...upload, options: Object.fromEntries(given), dryRun };
    const { question, series, kinds, units = [], notes, isPartial } = await gateway(IMPORT.file, { body });
    if (question) {
      setAsked([...new Set([...asked, ...question.fields])]);
      // `setAsked` moves these fields out of the collapsed "More options" section. Waits for that render before showing an error on one of
      // them.
      await new Promise(requestAnimationFrame);
      throw new FieldError(IMPORT_FIELDS[question.fields[0] ?? '']?.label ?? 'File', question.text);
    }
    if (series.length === 0) throw new FieldError('File', ['The file has no readings to import.', ...notes].join('\n'));
    for (const { metric, kind, ...params } of dryRun ? [] : kinds)
      await gateway(METRIC_SETTINGS.set, { params, body: { metric, kind } });
    const set = ({ site, device, ...body }: UnitChange) =>
      gateway(METRIC_SETTINGS.set, { params: { site, device }, body });
    if (!dryRun) notes.push(...(await saveUnits(units, () => gateway(METRIC_SETTINGS.list, { query: {} }), set)));
    for (const { metric, unit, kind } of new Map(units.map((each) => [each.metric, each])).values())
      notes.push(`${metric}: ${kind ? `${IMPORT_FIELDS['kind']?.choices?.[kind]}, ` : ''}in ${unit}.`);
    const view = <Table label="Readings" columns={columns} rows={series} rowKey={JSON.stringify} pageSize={20} />;
    return { view, notes, isDoubtful: isPartial };
  };
  const field = (key: string) => {
    const { label, hint, choices, isList } = IMPORT_FIELDS[key]!;
    const props = { label, hint, value: input.typed[key] ?? '' };
    const set = (text: string) => setInput((old) => ({ ...old, typed: { ...old.typed, [key]: text } }));
    if (choices === undefined) return <TextField key={key} {...props} {...(isList && { rows: 2 })} onInput={set} />;
    return <SelectField key={key} {...props} options={[['', 'Detect'], ...Object.entries(choices)]} onChange={set} />;
  };
  // Clears the typed options when the file is replaced, so that they do not silently apply to the new file.
  const choose = (file?: File) => setInput({ file, typed: input.file ? {} : input.typed });
  const hint = `CSV, line protocol or an export from Lattice, up to ${UPLOAD_MB_MAX} MB. Its values replace stored ones of the same time.`;
  return (
    <PreviewForm input={input} preview={() => send(true)} save={() => send(false)} saveLabel="Import">
      <Field label="File" hint={hint}>
        {(control) => <input {...control} type="file" onChange={(event) => choose(event.currentTarget.files?.[0])} />}
      </Field>
      {asked.map(field)}
      <details>
        <summary>More options</summary>
        {Object.keys(IMPORT_FIELDS).map((key) => !asked.includes(key) && field(key))}
      </details>
    </PreviewForm>
  );
}
