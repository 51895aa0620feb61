CREATE TABLE `bookings` (
	`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL,
	`event` integer NOT NULL,
	`guest` text NOT NULL,
	FOREIGN KEY (`event`) REFERENCES `events`(`id`) ON UPDATE no action ON DELETE cascade
);

CREATE UNIQUE INDEX `bookings_event_guest_unique` ON `bookings` (`event`,`guest`);
CREATE TABLE `comments` (
	`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL,
	`event` integer NOT NULL,
	`body` text NOT NULL,
	FOREIGN KEY (`event`) REFERENCES `events`(`id`) ON UPDATE no action ON DELETE cascade
);

CREATE INDEX `comments_event` ON `comments` (`event`);
CREATE TABLE `events` (
	`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL,
	`name` text NOT NULL,
	`seats` integer NOT NULL,
	CONSTRAINT "has_seats" CHECK("events"."seats" > 0)
);

CREATE UNIQUE INDEX `events_name_unique` ON `events` (`name`);
