// Package datepattern splits the date patterns in connector configs into fields. Java's
// SimpleDateFormat and Joda-Time have the same syntax but give some letters different meanings, so
// the caller supplies the letters and formats the fields.
package datepattern
