//! Gives dependencies the same features in all steps of `.ci/run`, so that each is built once.
