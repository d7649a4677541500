/** The options of `metric set` and `metric clear`. */
export const SETTABLE = ['scale', 'offset', 'min', 'max', 'unit', 'label', 'counter', 'kind', 'optional'] as const;
