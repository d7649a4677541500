import { DEVICES } from '../../../../../core/operations/devices.ts';
import { parseTerm, splitTerms } from '../../../../../core/protocol/devices/selector.ts';
import { TextField } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useDebounced, useGateway } from '../../hooks.ts';
import { FieldError } from '../../input.ts';

const LABEL = 'Only those with';
const NAMED_MAX = 3;

/** Throws a FieldError. */
export function termsOf(text: string, label = LABEL): string[] {
  const terms = splitTerms(text);
  if (!terms.every(parseTerm)) throw new FieldError(label, 'Write an attribute and its value, such as type=freezer.');
  return terms;
}

/** Chooses devices by attribute, model or firmware, and shows which ones match at present. */
export function WhereField(props: {
  value: string;
  onInput: (value: string) => void;
  label?: string;
  placeholder?: string;
}) {
  const { value, onInput, label = LABEL, placeholder = 'anything' } = props;
  const where = splitTerms(useDebounced(value, 300));
  const isValid = where.length > 0 && where.every(parseTerm);
  const { data } = useGateway(DEVICES.matching, isValid ? { query: { where } } : undefined);
  const names = isValid ? data?.devices : undefined;
  const examples = names?.slice(0, NAMED_MAX).join(', ');
  const hint = !names
    ? 'An attribute, model or firmware, such as type=freezer.'
    : `Matches ${count(names.length)} now${examples && `: ${examples}`}${names.length > NAMED_MAX ? ', …' : ''}`;
  return <TextField name="where" {...{ label, placeholder, hint, value, onInput }} />;
}
