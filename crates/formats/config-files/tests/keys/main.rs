//! Keys travel from one text into another, and nothing else changes.

mod cases;
mod effective;
mod round_trips;
mod spring;
mod stops;
