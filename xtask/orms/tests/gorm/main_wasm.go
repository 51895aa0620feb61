package main

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/jmoiron/sqlx"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"

	"numax.dev/sdk/database"
	"numax.dev/sdk/onhttp"
)

type User struct {
	ID        uint
	Name      string `gorm:"unique"`
	Admin     bool
	CreatedAt time.Time `db:"created_at"`
	Posts     []Post
}

type Post struct {
	ID     uint
	UserID uint
}

var created = time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC)

var steps = []struct {
	name string
	run  func(db *gorm.DB) error
}{
	{"create", func(db *gorm.DB) error {
		users := []User{{Name: "ada", Admin: true, CreatedAt: created, Posts: []Post{{ID: 7}}}, {Name: "bob"}}
		err := db.Create(&users).Error
		return errors.Join(err, same(users[1].ID, 2))
	}},
	{"preload", func(db *gorm.DB) error {
		var ada User
		err := db.Preload("Posts").First(&ada, "name = ?", "ada").Error
		return errors.Join(err, same(ada, User{1, "ada", true, created, []Post{{7, 1}}}))
	}},
	{"errors", func(db *gorm.DB) error {
		return errors.Join(
			same(db.Create(&User{Name: "ada"}).Error, gorm.ErrDuplicatedKey),
			same(db.Create(&Post{UserID: 99}).Error, gorm.ErrForeignKeyViolated),
		)
	}},
	{"savepoints", func(db *gorm.DB) error {
		return db.Transaction(func(tx *gorm.DB) error {
			err := tx.Create(&User{Name: "eve"}).Error
			tx.Transaction(func(tx *gorm.DB) error {
				return errors.Join(tx.Create(&User{Name: "kim"}).Error, errors.New("roll back"))
			})
			return err
		})
	}},
	{"upsert", func(db *gorm.DB) error {
		rule := clause.OnConflict{Columns: []clause.Column{{Name: "name"}}, DoUpdates: clause.AssignmentColumns([]string{"admin"})}
		result := db.Clauses(rule).Create(&User{Name: "bob", Admin: true})
		return errors.Join(result.Error, same(result.RowsAffected, 1))
	}},
	{"migrate_nothing", func(db *gorm.DB) error { return db.AutoMigrate(&User{}, &Post{}) }},
	{"sqlx", func(*gorm.DB) error {
		db := sqlx.MustOpen(database.DriverName, "")
		defer db.Close()
		tx := db.MustBegin()
		_, inserted := tx.NamedExec("INSERT INTO users (name, admin, created_at) VALUES (:name, :admin, :created_at)", User{Name: "zoe", CreatedAt: created})
		committed := tx.Commit()
		var zoe User
		got := db.Get(&zoe, "SELECT name, created_at FROM users WHERE name = ?", "zoe")
		var names []string
		selected := db.Select(&names, "SELECT name || ':' || admin FROM users ORDER BY id")
		return errors.Join(inserted, committed, got, selected, same(zoe.CreatedAt, created), same(names, "[ada:1 bob:1 eve:0 zoe:0]"))
	}},
}

func same(got, want any) error {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

func main() {
	db, err := gorm.Open(sqlite.New(sqlite.Config{DriverName: database.DriverName}), &gorm.Config{TranslateError: true})
	if err != nil {
		panic(err)
	}
	onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) {
		var names []string
		for _, step := range steps {
			if r.URL.Path == "/"+step.name {
				return "ok", step.run(db.WithContext(r.Context()))
			}
			names = append(names, step.name)
		}
		return strings.Join(names, " "), nil
	}))
}
