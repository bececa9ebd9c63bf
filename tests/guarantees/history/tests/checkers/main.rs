//! Tests of the checkers, with written and with random histories.

mod random_histories;
mod rules;
