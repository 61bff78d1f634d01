// Tells a test whether it runs in the soak, which selects the test files that mention `isSoak`.
export const isSoak: boolean = process.env['DISTROKV_TEST_TIER'] === 'soak';
