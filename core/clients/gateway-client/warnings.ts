/** The response header with a warning about the request, such as a device name that nobody has. */
export const WARNING_HEADER = 'lattice-warning';

/** The command line sets `report`; other clients ignore warnings. */
export const gatewayWarnings: { report?: (warning: string) => void } = {};
