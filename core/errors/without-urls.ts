/** A URL in an error message may hold a password or a token. */
export const withoutUrls = (text: string): string => text.replace(/\b[a-z][\w+]{1,20}:\/\/\S*[^\s.,:]/gi, '(URL)');
