import { TOTALS } from '../../../../core/operations/totals.ts';
import { distinctLocations, locationKey } from '../../../../core/protocol/locations.ts';
import { useGateway } from '../hooks.ts';
import { Segmented, TextField } from './field.tsx';

const CHOICES_MAX = 12;

/**
 * The locations to offer: those of all devices, plus the already selected ones in `own`. Different spellings of a location are merged,
 * except those in `own`, so that the user can uncheck each of them.
 */
export function useLocations(own: readonly string[] = []): string[] {
  const set = useGateway(TOTALS.locations, {}).data ?? [];
  return [...new Set([...distinctLocations([...own, ...set.sort()]), ...own])];
}

/** Offers the known locations as buttons. With too many to show, typing narrows them. */
export function LocationField(props: { value: string; onInput: (value: string) => void; placeholder?: string }) {
  const all = useLocations();
  const typed = locationKey(props.value.trim());
  const choices = all.filter((each) => all.length <= CHOICES_MAX || locationKey(each).includes(typed));
  return (
    <div class="location-field">
      <TextField
        label="Location"
        hint="Rules and staff access for a location apply to its devices."
        maxLength={100}
        {...props}
      />
      <Segmented
        label="Known places"
        value={all.find((each) => locationKey(each) === typed)}
        options={[...choices.slice(0, CHOICES_MAX).map((each) => [each, each] as const), ['', 'None']]}
        onChange={props.onInput}
      />
    </div>
  );
}
